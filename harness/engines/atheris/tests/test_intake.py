"""The estimate of how much worker time the corpus takes."""

import hashlib
import itertools
import os
import pathlib

import pytest

from fuzzfarm.harness.engines.atheris import corpus_intake
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers.corpus.corpus_backlog import PORTION_S

INPUTS = 20
USUAL_S, DEAR_S = 0.001, 0.4


def test_one_expensive_input_does_not_raise_the_estimate_for_others(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One input may take as long to measure as a thousand others.

    A batch still holds several inputs.
    """
    store, box = tmp_path / "store", tmp_path / "box"
    for folder in (store, box):
        folder.mkdir()
    for number in range(INPUTS):
        data = b"%d" % number
        (store / hashlib.sha256(data).hexdigest()).write_bytes(data)
    spec = Spec(
        job="any",
        package="any",
        check="any",
        subject="any",
        folder=str(tmp_path),
        corpus=str(box),
        store=str(store),
        index=str(tmp_path / "ledger"),
        measure=True,
    )
    with open(os.devnull, "wb") as nowhere:  # noqa: PTH123 - a path has no descriptor
        made = corpus_intake.Intake(spec, Channel(nowhere.fileno()), 64)
        ticks = itertools.chain([USUAL_S] * 10, [DEAR_S], itertools.repeat(USUAL_S))
        now_s = 0.0

        def process_time() -> float:
            return now_s

        monkeypatch.setattr(corpus_intake.time, "process_time", process_time)
        for number in range(INPUTS - 1):
            now_s += next(ticks)
            item = made.next_first(b"%d" % number)
            assert item is not None
            made.judge(item, bytes([1]), fails=False)
        made.give(item)
    assert made.backlog._owed_s < PORTION_S / 5
