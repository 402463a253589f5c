"""Tests of how processes share inputs that are still to be measured."""

import pathlib
import subprocess
import sys

from fuzzfarm.harness.support.early_start import variables
from fuzzfarm.harness.workers.corpus.corpus_shares import Shares

NAMES = [f"{number:02x}{letter}" for number in range(256) for letter in "ab"]
"""Two names in each share."""
HOLDER = """
import pathlib, sys
from fuzzfarm.harness.workers.corpus.corpus_shares import Shares
shares = Shares(pathlib.Path(sys.argv[1]), sys.argv[2:])
print(*[shares.take() for _ in sys.argv[2:]], flush=True)
sys.stdin.read()
"""


def taken(shares: Shares) -> list[str]:
    return [*iter(shares.take, None)]


def test_no_two_processes_take_one_share(tmp_path: pathlib.Path) -> None:
    """A share that another process holds becomes available when that process ends."""
    path = tmp_path / "shares"
    holder = subprocess.Popen(
        [sys.executable, "-c", HOLDER, str(path), *NAMES[:20]],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        env=variables(sys.executable),
    )
    assert holder.stdout is not None
    assert holder.stdout.readline().split() == NAMES[:20]
    shares = Shares(path, NAMES)
    assert taken(shares) == NAMES[20:]
    shares.retry()
    assert taken(shares) == []
    holder.communicate()
    assert not shares, "nothing is tried again by itself"
    shares.retry()
    assert shares
    assert taken(shares) == NAMES[:20]


def test_names_that_come_later_and_those_put_back(tmp_path: pathlib.Path) -> None:
    """New names wait for all others, or for their lock. Names that were put back come next."""
    shares = Shares(tmp_path / "shares", NAMES[:4])
    assert shares.take() == "00a"
    for name in ("00c", "07x"):
        shares.add(name)
    shares.put_back("00a")
    assert taken(shares) == ["00a", "00b", "00c", "01a", "01b"]
    shares.retry()
    assert taken(shares) == ["07x"]


def test_a_lone_process_gets_all_names() -> None:
    """A process that measures only for itself needs no file."""
    assert taken(Shares(None, NAMES)) == NAMES
