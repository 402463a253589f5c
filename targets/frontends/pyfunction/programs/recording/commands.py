"""Finds the commands with which a project runs its tests.

Files only suggest a command. The recorder takes the first one that really runs a test.
"""

from __future__ import annotations

import configparser
import contextlib
import importlib.util
import pathlib
import re
import shlex
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.discovery import pytest_settings
from fuzzfarm.targets.frontends.pyfunction import django_settings
from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.toolkit.harvest.files import text_in

_MAKEFILES: Final = ("Makefile", "makefile", "GNUmakefile")
FILES: Final = (*pytest_settings.FILES, "tox.toml", *_MAKEFILES)
"""The files in a project's root that may change its test command."""
PYTEST = "pytest"
UNITTEST = "unittest"
DJANGO = "django"
_MODULES: Final = {"pytest": PYTEST, "py.test": PYTEST, "django-admin": DJANGO}
"""The module that each installed program runs."""
_PYTHON: Final = re.compile(r"python[\d.]*|\{env_?python\}|\$[({]PYTHON[)}]")
_LAUNCHERS: Final = ("uv", "poetry", "pdm", "pipenv", "hatch", "coverage")
_WITH_VALUE: Final = (
    "-W",
    "-X",
    "--source",
    "--rcfile",
    "--include",
    "--omit",
    "--extra",
    "--group",
)
"""The options of Python and of the launchers that take the next word."""
_POSITIONAL: Final = re.compile(r"\{posargs:?((?:[^{}]|\{\w+\})*)\}")
_ROOT: Final = re.compile(r"\{(?:toxinidir|tox_root)\}")
_UNRESOLVED: Final = re.compile(r"\{.*\}|\$")
_RECIPE: Final = re.compile(r"(?m)^tests? *:.*\n((?:\t.*\n?)+)")
_ASSIGNMENT: Final = re.compile(r"(?m)^(\w+) *[:?]?= *(.*)")
_FOLDERS: Final = ("tests", "test")


class Command(NamedTuple):
    """A module or a script with its arguments, which runs in the project's root."""

    program: str
    arguments: tuple[str, ...] = ()

    @property
    def is_script(self) -> bool:
        """Whether the program is a file."""
        return self.program.endswith(".py")

    def __str__(self) -> str:
        if self.program == PYTEST:
            return shlex.join((PYTEST, *self.arguments))
        if self.is_script:
            return shlex.join(("python", self.program, *self.arguments))
        return shlex.join(("python", "-m", self.program, *self.arguments))


def parsed(words: Sequence[str]) -> Command | None:
    """Return the Python program that a command line starts, or None if it starts another one."""
    if not words:
        return None
    first, *rest = words
    _, _, name = first.rpartition("/")
    if name in _MODULES:
        return Command(_MODULES[name], tuple(rest))
    if name.endswith(".py"):
        return Command(first, tuple(rest))
    if name in _LAUNCHERS and rest[:1] == ["run"]:
        del rest[0]
    elif not _PYTHON.fullmatch(name):
        return None
    while rest and rest[0].startswith("-") and rest[0] != "-m":
        words_of_option = 2 if rest[0] in _WITH_VALUE else 1
        del rest[:words_of_option]
    if rest[:1] != ["-m"]:
        return parsed(rest)
    if len(rest) < 2:
        return None
    return parsed(rest[1:]) or Command(rest[1], tuple(rest[2:]))


def of_project(root: pathlib.Path, django: str) -> list[Command]:
    """Return the possible commands, the most explicit first. `django` names Django's settings."""
    found = [*_declared(root)]
    has_pytest = _is_installed(PYTEST)
    is_set_up_for_pytest = (
        _is_installed("pytest_django")
        or pytest_settings.file_in(root) is not None
        or any((root / folder / "conftest.py").is_file() for folder in ("", *_FOLDERS))
    )
    if has_pytest and (is_set_up_for_pytest or not django):
        found.append(Command(PYTEST))
    if django and _is_installed(DJANGO):
        found.append(_of_django(django))
    found.append(Command(PYTEST))  # a Django project that is not set up for it may still use it
    for script in django_settings.runners_in(root):
        if script.suffix == ".py":
            found.append(Command(script.name))
    folders = [name for name in _FOLDERS if (root / name).is_dir()]
    # Discovery enters only packages, so it may pass over the very folder of the tests.
    for name in folders:
        if not (root / name / "__init__.py").is_file():
            found.append(Command(UNITTEST, ("discover", "-s", name)))
    found.append(Command(UNITTEST, ("discover",)))
    return [command for command in dict.fromkeys(found) if has_pytest or command.program != PYTEST]


def are_configured(root: pathlib.Path) -> bool:
    """Return whether a project's settings name tests, which may then be in any file."""
    return pytest_settings.file_in(root) is not None or any(_declared(root))


def of_installed(package: pathlib.Path) -> list[Command]:
    """Return the possible commands for the tests inside a package that has no project."""
    discovery = Command(UNITTEST, ("discover", "-s", package.name, "-t", "."))
    if _is_installed(PYTEST):
        return [Command(PYTEST, (package.name,)), discovery]
    return [discovery]


def _is_installed(module: str) -> bool:
    return importlib.util.find_spec(module) is not None


def _of_django(settings: str) -> Command:
    if django_settings.is_script(settings):
        script, *arguments = django_settings.command_of(settings)
        return Command(script.removeprefix("./"), tuple(arguments))
    return Command(DJANGO, ("test", f"--settings={settings}"))


def _declared(root: pathlib.Path) -> Iterator[Command]:
    """Yield the test commands of tox and of make."""
    lines = [*_in_tox_ini(root), *_in_tox_toml(root)]
    # Among several commands, the one that takes the developer's arguments runs the main tests.
    lines.sort(key=lambda line: "{posargs" not in line)
    for line in (*lines, *_in_makefile(root)):
        text = _ROOT.sub(".", _POSITIONAL.sub(r"\1", line))
        try:
            command = parsed(shlex.split(text, comments=True))
        except ValueError:  # a quote is not closed
            continue
        if command is not None and _runs_tests(command):
            yield command._replace(arguments=_resolved(command.arguments))


def _runs_tests(command: Command) -> bool:
    if command.program in ("doctest", "setup.py"):  # these have other runners, or build the project
        return False
    return "test" in command.program or command.arguments[:1] == ("test",)


def _resolved(arguments: Sequence[str]) -> tuple[str, ...]:
    """Return the arguments without those that need tox, make or a shell."""
    kept: list[str] = []
    for word in arguments:
        if word in ("&&", "||", "|", ";", ">"):
            break
        if not _UNRESOLVED.search(word):
            kept.append(word)
        elif kept and not word.startswith("-") and re.fullmatch(r"--?[\w-]+", kept[-1]):
            kept.pop()  # the option would take the next word as its value
    return tuple(kept)


def _in_tox_ini(root: pathlib.Path) -> list[str]:
    parser = configparser.ConfigParser(interpolation=None, strict=False)
    with contextlib.suppress(configparser.Error):  # tox reports its own mistakes
        parser.read_string(text_in(root / "tox.ini"))
    text = parser.get("testenv", "commands", fallback="")
    return text.replace("\\\n", " ").splitlines()


def _in_tox_toml(root: pathlib.Path) -> list[str]:
    try:
        table = bounded_files.toml_data(text_in(root / "tox.toml"))
        table = table or bounded_files.toml_data(text_in(root / "pyproject.toml"))["tool"]["tox"]
        return [" ".join(map(_tox_word, words)) for words in table["env_run_base"]["commands"]]
    except (LookupError, TypeError, ValueError):  # it has no such table, or tox reports a mistake
        return []


def _tox_word(word: Any) -> str:
    if isinstance(word, str):
        return word if "{posargs" in word else shlex.quote(word)
    if word["replace"] == "posargs" and "default" in word:
        return f"{{posargs:{shlex.join(word['default'])}}}"
    return f"{{{word['replace']}}}"


def _in_makefile(root: pathlib.Path) -> list[str]:
    text = "\n".join(text_in(root / name) for name in _MAKEFILES).replace("\\\n", " ")
    recipe = _RECIPE.search(text)
    if recipe is None:
        return []
    lines = recipe[1]
    for name, value in _ASSIGNMENT.findall(text):
        if "$" not in value:
            lines = lines.replace(f"$({name})", value).replace(f"${{{name}}}", value)
    return [line.lstrip("\t @-") for line in lines.splitlines()]
