"""Determines which changed files affect a target that is compiled, such as a libFuzzer binary."""

from __future__ import annotations

import itertools
import pathlib
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.inventory.file_kinds import Kind, kind_of
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

_CORPORA: Final = frozenset(("corpus", "corpora", "artifacts", "seeds", "seed_corpus"))


def own_data(selected: Selected, files: Iterable[pathlib.Path]) -> list[pathlib.Path]:
    """Return the absolute `files` that are the target's seeds, dictionary or options."""
    subject = selected.subject
    settings = CommonSettings.of_subject(subject)
    paths = [*settings.seeds]
    paths += [subject.inputs.dictionary] if subject.inputs and subject.inputs.dictionary else []
    options = f"{pathlib.Path(settings.binary).name}.options"
    own = _resolved(paths)
    return [file for file in files if file.name == options or any(map(file.is_relative_to, own))]


def used(
    selected: Selected, files: Sequence[pathlib.Path], root: pathlib.Path
) -> list[pathlib.Path]:
    """Return the absolute `files` that may go into the target's binary.

    A file counts unless it is known not to. The settings may list all `sources`. The compiler's
    own list settles it only for files in its language, because a build may read any other file.
    """
    described, front_end = selected.subject.described, front_ends.named(selected.found.name)
    settings = CommonSettings.of_subject(selected.subject)
    sources, compiled = _resolved(settings.sources), _resolved(settings.compiled)
    decisions = rulings.place(selected.found).parent.resolve()

    def is_used(file: pathlib.Path) -> bool:
        if any(map(file.is_relative_to, (*sources, *compiled))):
            return True
        if sources:
            return file.name == "pyproject.toml"  # it holds the build command
        if described and (known := front_end.is_built_from(described, file)) is not None:
            return known
        path = file.relative_to(root)
        kind = kind_of(path)
        if kind is Kind.DATA and (file.is_relative_to(decisions) or _is_fuzzer_data(path)):
            return False
        if kind is Kind.CODE:  # it may generate sources for a binary, unlike for cargo and go
            return front_ends.is_one_binary(selected.name)
        return kind in (Kind.ALL, Kind.DATA)

    return [file for file in files if is_used(file)]


def _is_fuzzer_data(path: pathlib.Path) -> bool:
    """Return whether a file is a seed, a dictionary or the options of some fuzz target."""
    folders = path.parts[:-1]
    if path.suffix in (".dict", ".options") or path.name.endswith("_seed_corpus.zip"):
        return True
    is_go_seed = ("testdata", "fuzz") in itertools.pairwise(folders)
    return is_go_seed or any(it in _CORPORA or it.endswith("_seed_corpus") for it in folders)


def _resolved(paths: Iterable[str]) -> set[pathlib.Path]:
    return {pathlib.Path(path).resolve() for path in paths}
