"""Builds the command line of the libFuzzer inside an atheris worker."""

from __future__ import annotations

import pathlib

from fuzzfarm.harness.engines.atheris.corpus_intake import seed_inputs
from fuzzfarm.harness.engines.atheris.hooks import NEVER, NO_HANDLERS
from fuzzfarm.harness.instrumentation import code_words
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.targets.toolkit import dictionaries, vocabulary


def usual(spec: Spec, max_len: int, runs: int, len_control: int) -> list[str]:
    """Return the flags of every worker. The worker enforces the limits, and not libFuzzer."""
    by_clock = not (spec.plain_mutations or spec.deterministic)
    return [
        f"-seed={spec.seed % 0xFFFFFFFF or 1}",
        f"-max_len={max_len}",
        f"-runs={runs}",
        f"-timeout={NEVER}",
        f"-report_slow_units={NEVER}",
        "-rss_limit_mb=0",
        "-detect_leaks=0",
        "-close_fd_mask=2",
        f"-reload={int(by_clock)}",
        # An input that takes a hundred times as long as others must be mutated less often.
        f"-entropic_scale_per_exec_time={int(by_clock)}",
        f"-len_control={len_control}",
        f"-artifact_prefix={spec.folder}/",
        *NO_HANDLERS,
    ]


def dictionary(spec: Spec) -> pathlib.Path:
    """Write a dictionary of the target's entries and the subject's words, and return its path.

    With `plain_mutations`, the words from the code are left out.
    """
    merged = pathlib.Path(spec.folder) / "dictionary.txt"
    entries = dictionaries.read(pathlib.Path(spec.dictionary)) if spec.dictionary else ()
    own = "" if spec.plain_mutations else code_words.to_dictionary(vocabulary.words())
    merged.write_text(f"{code_words.to_dictionary(entries)}\n{own}", encoding="utf-8")
    return merged


def inputs(spec: Spec) -> list[str]:
    """Return the arguments that name the corpus and the seeds."""
    if not spec.deterministic:
        return [spec.corpus, *spec.seeds]
    arguments = []
    for folder in spec.seeds:  # libFuzzer would read the seeds in arbitrary directory order
        names = sorted(path.name for path in pathlib.Path(folder).iterdir())
        arguments += seed_inputs(spec.folder, folder, names)
    return [*arguments, spec.corpus]
