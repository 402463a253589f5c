"""The child process in which `fuzz doctor` runs the self-tests of one library's adapter.

The arguments are the library and an empty folder. The last line of output is the JSON of a
`LibraryVerdict`.
"""

from __future__ import annotations

import json
import os
import pathlib
from typing import Final, NamedTuple

from fuzzfarm.targets.support import farm_packages, hypothesis_setup
from fuzzfarm.targets.support.errors import ChangedLibraryError
from fuzzfarm.targets.support.libraries.mismatches import reason_of


class LibraryVerdict(NamedTuple):
    """The result of a library's self-tests. The text follows the library's version."""

    works: bool
    text: str = ""


def _atheris() -> LibraryVerdict:
    import atheris  # noqa: F401 - a failed import has another fix than a changed name

    from fuzzfarm.targets.support.libraries import atheris_internals

    problem = atheris_internals.problem()
    return LibraryVerdict(not problem, problem)


def _hypothesis() -> LibraryVerdict:
    from fuzzfarm.harness.engines.choices import compatibility

    if problem := compatibility.problem(of_suite=True):
        return LibraryVerdict(False, f"gets no coverage guidance: {problem}")
    consequence = "runs more slowly, without direct execution"
    try:
        from fuzzfarm.harness.engines.choices.direct import self_test as direct_test

        direct_test.run()
        consequence = "is guided, but searches and reports are less exact"
        from fuzzfarm.targets.support.libraries.hypothesis_internals import self_test

        self_test.run()
    except Exception as error:  # a changed name can cause an error of any type
        return LibraryVerdict(False, f"{consequence}: {reason_of(error, 'Hypothesis')}")
    return LibraryVerdict(True, "with coverage guidance and direct execution")


def _pytest() -> LibraryVerdict:
    from fuzzfarm.targets.support.libraries import pytest_internals

    # The project's plugins and options may need its files.
    os.environ.update(PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", PYTEST_ADDOPTS="", PYTEST_PLUGINS="")
    pytest_internals.self_test(pathlib.Path.cwd())
    return LibraryVerdict(True)


def _coverage() -> LibraryVerdict:
    from fuzzfarm.targets.support.libraries import coverage_internals

    farm_packages.prefer_own_libraries()  # as the commands do, which alone use this adapter
    coverage_internals.self_test()
    return LibraryVerdict(True)


def _schemathesis() -> LibraryVerdict:
    farm_packages.prefer_own_hypothesis()  # as the workers of an API do
    from fuzzfarm.targets.support.libraries import schemathesis_internals

    schemathesis_internals.self_test()
    return LibraryVerdict(True)


_SELF_TESTS: Final = {
    "atheris": _atheris,
    "hypothesis": _hypothesis,
    "pytest": _pytest,
    "coverage": _coverage,
    "schemathesis": _schemathesis,
}


def main(arguments: list[str]) -> int:
    """Print the verdict on the library."""
    library, folder = arguments
    os.chdir(folder)  # the libraries write caches into the working directory
    hypothesis_setup.share_unicode_tables()
    try:
        verdict = _SELF_TESTS[library]()
    except ChangedLibraryError as error:
        verdict = LibraryVerdict(
            False, f"cannot be used: {reason_of(error.__cause__ or error, library)}"
        )
    print(f"\n{json.dumps(verdict)}", flush=True)
    return 0
