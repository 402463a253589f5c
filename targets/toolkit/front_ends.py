"""The interface between the farm and a front end; see .github/ENGINES.md.

A front end is a built-in target that runs code which the user names, such as a harness or a Go
package. Other code asks its `FrontEnd`, and never tests the name of a target.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, Self

from fuzzfarm.targets.toolkit.references import load

if TYPE_CHECKING:
    import pathlib

    from fuzzfarm.targets.toolkit.kinds import Described, Subject

FRONT_ENDS: Final = {
    "gofuzz": "fuzzfarm.targets.frontends.gofuzz.front_end:GoPackages",
    "libfuzzer": "fuzzfarm.targets.frontends.libfuzzer.front_end:Binaries",
    "pyfunction": "fuzzfarm.targets.frontends.pyfunction.front_end:Functions",
    "pyharness": "fuzzfarm.targets.frontends.pyharness.front_end:Harnesses",
    "pytest": "fuzzfarm.targets.frontends.pytest.front_end:Suites",
}
"""The targets that differ from the defaults of `FrontEnd`. Users cannot take their names."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """The base class for a front end's typed view of `Described.settings`."""

    @classmethod
    def of(cls, record: Mapping[str, Any]) -> Self:
        """Return the settings in JSON data, whose keys may have dashes in place of underscores.

        Keys without a field belong to shared code, and are ignored.
        """
        given = {key.replace("-", "_"): value for key, value in record.items()}
        names = given.keys() & {field.name for field in dataclasses.fields(cls)}
        return cls(**{name: given[name] for name in names})

    @classmethod
    def of_subject(cls, subject: Subject) -> Self:
        """Return the settings of a subject, which are the defaults unless it is described."""
        return cls.of(subject.described.settings if subject.described else {})


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class CommonSettings(Settings):
    """The settings that shared code reads. Each front end sets those that apply to it."""

    path: str = ""
    """The source file of a harness in Python."""
    siblings: Sequence[str] = ()
    """The modules that are instrumented like the subject's, without being part of crash IDs."""
    tested: Sequence[str] = ()
    """The modules that a harness in Python tests."""
    scaffolding: Sequence[str] = ()
    """The modules of a harness in Python and of its helpers, which are not under test."""
    seeds: Sequence[str] = ()
    """The folders and zip files with the user's own seeds."""
    format: str = ""
    """The name of the built-in format that adds its seeds, its words and its grammar."""
    flags: Mapping[str, int] | None = None
    """libFuzzer's flags, or None if the subject takes none."""
    companions_of: str = ""
    """The path next to which seeds, a dictionary and options are looked for."""
    has_mutator: bool = False
    harness: str = ""
    """The name of the harness, if the subject is one."""
    seeds_in_code: str = ""
    """The call with which the harness adds seeds itself."""
    module: str = ""
    qualname: str = ""
    """The function or class in `module`, if the subject is one."""
    entry: str = ""
    """The function that a harness in Python tests."""
    binary: str = ""
    build: str = ""
    """A reference to the function that builds the binary, if fuzzfarm builds it."""
    build_command: str = ""
    """The user's shell command, which runs in `build_folder`."""
    build_folder: str = ""
    build_failure: str = ""
    """The reason why this run has no program, server or cluster of the current source."""
    sources: Sequence[str] = ()
    """All source files and folders of the binary, if the user has listed them."""
    compiled: Sequence[str] = ()
    """The source files that the compiler has listed for the binary."""
    declarations: Sequence[str] = ()
    """The features that the user has declared for their subject of a built-in target."""
    allow: Sequence[str] = ()
    only_allow: Sequence[str] = ()


class FailingInput(NamedTuple):
    """The facts about a stored crash that a command needs in order to reproduce it."""

    crash_id: str
    kind: str
    about: str
    selection: str
    data: bytes
    file: str
    """The path of a file with `data`, as it appears in the command."""
    limits: Mapping[str, int]
    """The job's limits that the input has exceeded, by the names of libFuzzer's flags."""
    tool: str
    """The sanitizer, fuzzer or language that has reported the failure."""


class BuildFiles(NamedTuple):
    """The files that a compiler needs in order to build a target on another machine."""

    projects: tuple[pathlib.Path, ...] = ()
    """The folders of which all files that are not ignored are needed."""
    files: tuple[pathlib.Path, ...] = ()
    """The files that are needed even if they are ignored. They need not exist."""


class FrontEnd:
    """The facts about a target that are known from its name, without the user's code or settings.

    The defaults describe a target that is written in Python with fuzzfarm's own classes.
    """

    is_compiled: ClassVar[bool] = False
    """Whether the code under test is a compiled program, which needs no Python environment."""
    needs_symbolizer: ClassVar[bool] = False
    """Whether the reports of its crashes have addresses that only `llvm-symbolizer` can name."""
    takes_arguments: ClassVar[bool] = False
    """Whether the user's harness has a command line, as in libFuzzer."""
    generates_calls: ClassVar[bool] = False
    """Whether fuzzfarm calls the code itself, so that there is no harness to discover or export."""
    records_calls: ClassVar[bool] = False
    """Whether a replay reports the functions that the user's harness has called."""
    collects_tests: ClassVar[bool] = False
    """Whether the subject is a test suite, which tests all of the user's project."""
    options: ClassVar[tuple[str, ...]] = ()
    """The options of `fuzz run` that become part of its selections, without their dashes."""
    methods_check: ClassVar[str | None] = None
    """The name of the check that calls all methods of a class, if there is one."""
    package_check: ClassVar[str | None] = None
    """The name of the check that calls a whole package, if there is one."""
    command_label: ClassVar[str] = "directly"
    """The label of the result of `reproduce_command` in `triage show`."""

    @property
    def is_internal(self) -> bool:
        """Whether users select the target by naming their code, and never by its own name."""
        return (
            self.is_compiled or self.takes_arguments or self.generates_calls or self.collects_tests
        )

    def compiler(self, _subject: str, /) -> str:
        """Return the program with which every machine builds this subject itself, or else ""."""
        return ""

    def build_files(self, _described: Described, /) -> BuildFiles:
        """Return the files that the subject's `compiler` needs."""
        return BuildFiles()

    def is_built_from(self, _described: Described, _file: pathlib.Path, /) -> bool | None:
        """Return whether an absolute path goes into the subject, or None if that is not known."""
        return None

    def harness_files(self, _described: Described, /) -> list[pathlib.Path]:
        """Return the files and folders that define the fuzz target, without the code under test."""
        return []

    def skipping_source(self, _described: Described, /) -> str:
        """Return the test's own source code that can leave an input untested, or else ""."""
        return ""

    def tests_other_code(self, _described: Described, /) -> bool:
        """Return whether any code under test lies outside the `harness_files`."""
        return True

    def reproduce_command(self, _failing: FailingInput, _folder: pathlib.Path, /) -> str:
        """Return the command that reproduces a crash in a folder without fuzzfarm, or else ""."""
        return ""

    def owning_test(self, _data: bytes, /) -> str | None:
        """Return the test that a stored input is for, if the front end collects tests."""
        return None

    def show_input(self, _data: bytes, /) -> str | None:
        """Return a stored input as one line of code, or None if it is best shown as bytes."""
        return None

    def input_source(self, _data: bytes, /) -> Sequence[str]:
        """Return the lines of code that are shown in place of an input's hex dump, if any."""
        return ()


@functools.cache
def named(target: str) -> FrontEnd:
    """Return the front end of the target with this name. The target need not exist."""
    kind: type[FrontEnd] = load(FRONT_ENDS[target]) if target in FRONT_ENDS else FrontEnd
    return kind()


def of(selection: str) -> FrontEnd:
    """Return the front end of a selection that begins with `TARGET:`, or else the default one."""
    target, colon, _ = selection.partition(":")
    return named(target if colon else "")


def is_of_package(selection: str) -> bool:
    """Return whether a selection calls the whole API of a package."""
    return selection.partition(":")[2].partition("@")[0] == of(selection).package_check


def compiler_of(selection: str) -> str:
    """Return the program with which every machine builds a selection itself, or else ""."""
    return of(selection).compiler(selection.partition("@")[2].partition(":")[0])


def is_one_binary(selection: str) -> bool:
    """Return whether a selection is an executable file that the user's own build provides."""
    return of(selection).is_compiled and not compiler_of(selection)


def calls_in(lines: Sequence[str]) -> str:
    """Return Python statements as one line, without imports and definitions if there are others."""
    preparations = ("from ", "import ", "def ", "async def ", "class ", " ")
    calls = [line for line in lines if line and not line.startswith(preparations)]
    return "; ".join(calls or lines)
