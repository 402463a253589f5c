"""Fuzzes a project with plain atheris, which knows no rule and notices only crashes."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Sequence
from typing import Final

from fuzzfarm.reports.bench.harnesses import plain_atheris
from fuzzfarm.reports.bench.harnesses.results import Settings
from fuzzfarm.reports.bench.subjects.projects import Project
from fuzzfarm.targets.support.temporary_folders import temporary_folder

_HARNESS: Final = """\
import sys

import atheris

from fuzzfarm.reports.bench.subjects import catalog, drivers

package = catalog.Package(**{fields!r})
sys.path[:0] = {import_path!r}
with atheris.instrument_imports(include={modules!r}):
    drive = drivers.load(package, {root!r})


def test_one_input(data):
    try:
        list(drive(data))
    except Exception as error:  # the rejections are known only by their names
        if not package.is_rejection(error):
            raise


atheris.Setup(sys.argv, test_one_input)
atheris.Fuzz()
"""


@dataclasses.dataclass(frozen=True, slots=True)
class PlainResult:
    """The inputs that a run has kept, and those that crashed."""

    corpus: list[bytes]
    crashing: list[bytes]


def fuzz(
    project: Project, root: pathlib.Path, seeds: Sequence[bytes], seconds: float
) -> PlainResult:
    """Fuzz for this many CPU seconds after the start, and continue after each crash."""
    package = project.package
    source = _HARNESS.format(
        fields=dataclasses.asdict(package) | {"driver": str(package.driver)},
        import_path=project.import_path,
        modules=[file.partition("/")[0].removesuffix(".py") for file in package.mutated],
        root=str(root),
    )
    with temporary_folder("fuzzfarm-plain-") as scratch:
        (scratch / "harness.py").write_text(source, "utf-8")
        files = [scratch / f"seed-{number}" for number in range(len(seeds))]
        for file, data in zip(files, seeds, strict=True):
            file.write_bytes(data)
        command = [str(scratch / "harness.py"), "-timeout=2"]
        settings = Settings(folder="", seconds=seconds, cache="", python="", atheris="")
        output = plain_atheris.run(command, files, 1, settings, scratch / "run")
        if output.side.error:  # the import fails, whatever the input is
            return PlainResult([], list(seeds))
        return PlainResult(
            [file.read_bytes() for file in output.corpus],
            [finding.path.read_bytes() for finding in output.findings],
        )
