"""The list of commands is printed without importing them, and matches their own help."""

import re

import click
import pytest

from fuzzfarm.harness import commands
from fuzzfarm.harness.support.help_pages import summary_of
from fuzzfarm.harness.tests.cli_page import group
from fuzzfarm.harness.tests.instrumented import python


@pytest.mark.parametrize("program", ["fuzz", "triage"])
def test_each_listed_summary_is_that_of_its_command(program):
    verbs = group(program)
    listed = {name: text for part in verbs._sections.values() for name, text in part.items()}
    names = verbs.list_commands(None)
    assert listed == {name: summary_of(verbs.get_command(None, name)) for name in names}


@pytest.mark.integration
def test_the_help_imports_no_command(tmp_path):
    script = """
        import sys
        from fuzzfarm.harness.cli import main
        sys.argv[:] = ["fuzz", "--help"]
        main()
        print([name for name in sys.modules if ".commands." in name or ".reports" in name])
    """
    *page, imported = python(script, tmp_path).splitlines()
    assert imported == "[]"
    assert {line.split()[0] for line in page if line} >= {*commands.VERBS, "init", "bench"}


def help_of(command):
    return command.get_help(click.Context(command, terminal_width=100))


def every_command(command, path):
    yield path, command
    if isinstance(command, click.Group):
        for name in command.list_commands(None):
            yield from every_command(command.get_command(None, name), f"{path} {name}")


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("fuzz run", "minutes seconds executions jobs seed save verbose json"),
        ("fuzz gate", "base minutes executions jobs verbose json"),
        ("fuzz diff", "minutes jobs seed all fail-on accept export json"),
        ("fuzz replay", "times verbose json"),
        ("fuzz coverage", "html lcov top minutes json"),
        ("fuzz nightly", "list job scale summary"),
        ("triage bisect", "good bad git seconds json"),
        ("triage file", "repo all-new show yes limit json"),
    ],
)
def test_the_common_options_come_first_and_each_option_is_listed_once(path, expected):
    program, name = path.split()
    command = group(program).get_command(None, name)
    _, title, first, *_ = parts = re.split(r"(?m)^(\w[\w ]*):$", help_of(command))
    option = re.compile(r"(?m)^  (?:-\w, )?--([\w-]+)")
    assert (title, option.findall(first)) == ("Common options", expected.split())
    shown = [it for it in command.params if isinstance(it, click.Option) and not it.hidden]
    assert sorted(option.findall("".join(parts[1:]))) == sorted(
        max(it.opts, key=len)[2:] for it in shown
    )


@pytest.mark.parametrize(
    ("program", "expected"),
    [("fuzz", "run gate diff replay list"), ("triage", "list show minimize verify keep accept")],
)
def test_the_everyday_commands_come_first(program, expected):
    first = help_of(group(program)).partition("\nOptions:\n")[2].split("\n\n")[1]
    assert first.startswith("Everyday commands:")
    assert re.findall(r"(?m)^  (\w+)", first) == expected.split()


@pytest.mark.parametrize("program", ["fuzz", "triage", "reports"])
def test_no_help_has_another_word_for_a_promise_or_an_internal_term(program):
    words = re.compile(r"\b(?:contract|feature|trait|shape|oracle|witness|ruling|sighting)s?\b")
    found = {
        path: words.findall(help_of(command))
        for path, command in every_command(group(program), program)
        if not path.startswith("fuzz bench")
    }
    assert {path: own for path, own in found.items() if own} == {}
