"""The documents match the code: commands exist, links resolve, and exit codes are correct."""

from __future__ import annotations

import configparser
import dataclasses
import inspect
import json
import pathlib
import re
import shlex
import tomllib
from collections.abc import Iterator

import click
import click.testing
import pytest
import yaml

from fuzzfarm.harness.commands.options import libfuzzer_flags
from fuzzfarm.harness.crashes.crash import STATES, Bisection, Crash, Example, Issue, Seen, Trial
from fuzzfarm.harness.distributed.settings import DistributedSettings
from fuzzfarm.harness.events import events
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.help_pages import OPTION_GROUPS
from fuzzfarm.harness.tests import cli_page
from fuzzfarm.harness.tests.cli_page import GROUPS, group
from fuzzfarm.reports.nightly import jobs as nightly
from fuzzfarm.targets.discovery import project_functions
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.pyfunction.settings import PackageSettings
from fuzzfarm.targets.support import project
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.secrets import credentials
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILT_IN = [found for found in discover().found.values() if found.built_in]
MANUAL_WORDS = 35_000
NOT_SETTINGS = {"name", "port", "project", "folder"}
"""Fields of settings that are not keys in `pyproject.toml`."""
LEADING = re.compile(r"^(?:\$ |sudo |uv run (?:--all-extras )?|run: )+")
WORKFLOW_COMMAND = re.compile(r"^\s*(?:- )?(?:run: )?(uv run .+)$", re.MULTILINE)


@dataclasses.dataclass(frozen=True, slots=True)
class Quoted:
    """A fuzzfarm command in a document. A whole one can be run as written."""

    words: tuple[str, ...]
    whole: bool


def documents(root: pathlib.Path) -> list[pathlib.Path]:
    """Return the READMEs, the changelog and the pages of `.github` and `docs`, but no build's."""
    paths = [root / "README.md", root / "CHANGELOG.md", *root.glob("[a-z]*/**/README.md")]
    paths += [*root.glob(".github/*.md"), *root.glob("docs/**/*.md"), *root.glob("targets/*/*.md")]
    paths += [*root.glob("harness/*/*.md"), *root.glob("reports/bench/*.md")]
    return sorted({path for path in paths if "build" not in path.parts})


def quoted(markdown: str) -> Iterator[Quoted]:
    """Yield our commands from fenced blocks (whole) and from backticks (perhaps only a name)."""
    fence = re.compile(r"^\s*```.*?\n(.*?)^\s*```", re.MULTILINE | re.DOTALL)
    for block in fence.findall(markdown):
        for line in block.replace("\\\n", " ").splitlines():
            yield from commands(line, whole=True)
    for span in re.findall(r"`([^`\n]+)`", fence.sub("", markdown)):
        yield from commands(span, whole=False)


def commands(line: str, whole: bool) -> Iterator[Quoted]:
    """Yield our commands in one line of shell."""
    for part in re.split(r"&&|\|\|?|;", line):
        try:
            words = shlex.split(LEADING.sub("", part.strip()), comments=True)
        except ValueError:  # an apostrophe in prose, so not a shell line
            continue
        if words and words[0] in GROUPS:
            yield Quoted(tuple(words), whole)


def objection(command: Quoted) -> str | None:
    """Return why the command is invalid, or None if it is valid."""
    name, *rest = command.words
    found: click.Command = group(name)
    context = click.Context(found, info_name=name)
    while isinstance(found, click.Group) and rest and not rest[0].startswith("-"):
        inner = found.get_command(context, rest[0])
        if inner is None:
            return f"{context.command_path} has no command {rest[0]}"
        found, context = inner, click.Context(inner, info_name=rest.pop(0), parent=context)
    if isinstance(found, libfuzzer_flags.CommandWithFlags):
        rest = libfuzzer_flags.translated(rest, (), print)
    try:
        values, left, _ = found.make_parser(context).parse_args(args=list(rest))
    except click.UsageError as error:
        return f"{context.command_path}: {error.format_message()}"
    if isinstance(found, click.Group):
        return f"{context.command_path} takes no {left}" if left else None
    if left and not context.allow_extra_args:
        return f"{context.command_path} takes no {left}"
    missing = [
        parameter.name
        for parameter in found.params
        if parameter.required and is_missing(parameter, values.get(parameter.name or ""))
    ]
    return f"{context.command_path} needs {missing}" if missing and command.whole else None


def is_missing(parameter: click.Parameter, value: object) -> bool:
    """Return whether a parameter has no value. Since 8.3, click uses a sentinel for that."""
    return value is None or value == () or parameter.value_is_missing(value)


def dead_links(document: pathlib.Path) -> list[str]:
    """Return the relative links to files or headings that do not exist."""
    dead = []
    text = re.sub(r"```.*?```", "", document.read_text(encoding="utf-8"), flags=re.DOTALL)
    for link in re.findall(r"\]\(([^)\s]+)\)", text):
        if re.match(r"[a-z]+:", link):
            continue
        file, _, anchor = link.partition("#")
        place = document.parent / file if file else document
        if not place.exists() or (anchor and anchor not in headings(place)):
            dead.append(link)
    return dead


def headings(document: pathlib.Path) -> set[str]:
    """Return the anchors that GitHub generates for a document's headings."""
    found = re.findall(r"^#+ (.+)$", document.read_text(encoding="utf-8"), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in found}


DOCUMENTS = documents(ROOT)


def named(path: pathlib.Path) -> str:
    """Return a document's name for the test report."""
    return path.relative_to(ROOT).as_posix()


@pytest.mark.parametrize("document", DOCUMENTS, ids=named)
def test_every_command_in_a_document_exists(document: pathlib.Path) -> None:
    """The program, its subcommands and each of its options must exist."""
    text = document.read_text(encoding="utf-8")
    assert [problem for command in quoted(text) if (problem := objection(command))] == []


@pytest.mark.parametrize("workflow", sorted(ROOT.glob(".github/workflows/*.yml")), ids=named)
def test_every_command_in_a_workflow_exists(workflow: pathlib.Path) -> None:
    """A renamed option must not first show up as a failed nightly job."""
    text = re.sub(r"\$\{\{.*?\}\}", "1", workflow.read_text(encoding="utf-8"))
    problems = [
        objection(command)
        for line in WORKFLOW_COMMAND.findall(text)
        for command in commands(line, whole=True)
    ]
    assert [one for one in problems if one] == []


def test_the_reference_of_commands_is_current() -> None:
    """Update it with `python -m fuzzfarm.harness.tests.cli_page`."""
    assert cli_page.PAGE.read_text(encoding="utf-8") == cli_page.page()


@pytest.mark.parametrize("program", GROUPS)
def test_every_command_and_option_has_help(program: str) -> None:
    for path, command in cli_page.commands(group(program), program):
        assert command.help, path
        options = [it for it in command.params if isinstance(it, click.Option) and not it.hidden]
        assert [option.name for option in options if not option.help] == [], path
    assert "-h" in group(program).context_settings["help_option_names"]


@pytest.mark.parametrize("program", GROUPS)
def test_every_help_begins_with_examples_that_are_valid(program: str) -> None:
    for path, command in [(program, group(program)), *cli_page.commands(group(program), program)]:
        _, title, *examples = inspect.cleandoc(command.help).split("\n\n")[1].splitlines()
        assert (title, bool(examples)) == ("Examples:", True), path
        found = [it for line in examples for it in commands(line.partition(" > ")[0], whole=True)]
        assert [*map(objection, found)] == [None] * len(examples), path


@pytest.mark.parametrize("program", GROUPS)
def test_no_summary_of_a_command_is_cut_off(program: str) -> None:
    text = click.testing.CliRunner().invoke(group(program), ["--help"]).output
    assert [line for line in text.splitlines()[1:] if line.endswith("...")] == []


def test_every_option_of_a_run_is_in_a_group() -> None:
    text = click.testing.CliRunner().invoke(group("fuzz"), ["run", "--help"]).output
    assert re.findall(r"(?m)^([\w ]+):$", text.partition("Examples:")[2]) == [*OPTION_GROUPS]


def section_of(page: str, heading: str) -> str:
    """Return the text below a second-level heading of a reference page."""
    text = (ROOT / "docs/reference" / page).read_text(encoding="utf-8")
    return text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]


def test_every_table_of_settings_is_documented() -> None:
    text = (ROOT / "docs/reference/configuration.md").read_text(encoding="utf-8")
    documented = re.findall(r"(?:\| `|\[tool\.fuzzfarm\.)(\w+)", text)
    assert set(project.SETTINGS) - set(documented) == set()


@pytest.mark.parametrize(
    ("heading", "settings"),
    [
        ("Functions", project_functions.Entry),
        ("Packages", PackageSettings),
        ("Servers", ServerSettings),
        ("Clusters", ClusterSettings),
        ("Sandbox", permissions.SandboxSettings),
        ("Secrets", credentials.Settings),
        ("Nightly", nightly.NightlySettings),
        ("Distributed runs", DistributedSettings),
    ],
)
def test_every_setting_is_documented(heading: str, settings: type) -> None:
    text = section_of("configuration.md", heading).replace("-", "_")
    names = {field.name for field in dataclasses.fields(settings)} - NOT_SETTINGS
    assert names - set(re.findall(r"`(\w+)`", text)) == set()


def test_the_manual_is_short() -> None:
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md")]
    words = {named(page): len(page.read_text(encoding="utf-8").split()) for page in pages}
    assert sum(words.values()) <= MANUAL_WORDS, words


def test_every_input_and_output_of_the_action_is_documented() -> None:
    action = yaml.safe_load((ROOT / "action.yml").read_text(encoding="utf-8"))
    text = (ROOT / "docs/reference/action.md").read_text(encoding="utf-8")
    assert [it for it in (*action["inputs"], *action["outputs"]) if f"| `{it}` |" not in text] == []


def test_the_table_of_states_has_those_of_the_code() -> None:
    documented = re.findall(r"(?m)^\| `(\w+)` \|", section_of("cli.md", "Crash states"))
    assert sorted(documented) == sorted(STATES)


def test_the_map_of_the_harness_has_its_packages_in_the_order_of_their_layers() -> None:
    settings = configparser.ConfigParser()
    settings.read(ROOT / ".importlinter", encoding="utf-8")
    layers = settings["importlinter:contract:harness"]["layers"].strip().splitlines()
    depths = {
        name: depth
        for depth, layer in enumerate(layers)
        for name in layer.split(" | ")
        if (ROOT / "harness" / name).is_dir()
    }
    text = (ROOT / "harness/README.md").read_text(encoding="utf-8")
    first_column = " ".join(re.findall(r"(?m)^\| (.+?) \|", text))
    listed = re.findall(r"`(\w+)/`", first_column)
    assert set(listed) == set(depths)
    assert listed == sorted(listed, key=depths.__getitem__)


def test_every_page_is_linked_from_another() -> None:
    linked = {
        (document.parent / link).resolve()
        for document in DOCUMENTS
        for link in re.findall(r"\]\(([^)#\s]+)", document.read_text(encoding="utf-8"))
    }
    assert [page.name for page in (ROOT / "docs").rglob("*.md") if page not in linked] == []


def test_the_sample_event_has_the_fields_of_a_real_one() -> None:
    text = (ROOT / "docs/reference/json.md").read_text(encoding="utf-8")
    sample = json.loads(text.partition("```json\n")[2].partition("```")[0])
    assert set(sample) == {"run", "time_s", "job", "event", *events.KINDS[sample["event"]]._fields}


def test_every_field_of_an_event_and_a_crash_is_documented() -> None:
    """Programs read these fields, and can rely only on documented ones."""
    text = (ROOT / "docs/reference/json.md").read_text(encoding="utf-8")
    for name, kind in events.KINDS.items():
        # An event's further rows have an empty first cell.
        rows = "".join(re.findall(rf"(?m)^\| `{name}` \|.*\n(?:\| \|.*\n)*", text))
        assert {name, *kind._fields} <= set(re.findall(r"`(\w+)`", rows)), name
    facts = (Crash, Example, Seen, Trial, Issue, Bisection)
    fields = {field.name for kind in facts for field in dataclasses.fields(kind)} - {"data"}
    _, _, of_crash = text.partition("## A crash")
    assert fields <= set(re.findall(r"`(\w+)`", of_crash))


@pytest.mark.parametrize("document", DOCUMENTS, ids=named)
def test_links_lead_somewhere(document: pathlib.Path) -> None:
    """Every relative link reaches a file, and its heading if it names one."""
    assert dead_links(document) == []


@pytest.mark.parametrize("document", DOCUMENTS, ids=str)
def test_every_extra_in_a_document_can_be_installed(document: pathlib.Path) -> None:
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    extras = settings["project"]["optional-dependencies"]
    named = re.findall(r"(?:fuzzfarm|FARM)\[([^\]]+)\]", document.read_text(encoding="utf-8"))
    assert {extra for names in named for extra in names.split(",")} <= extras.keys()


def test_exit_codes_are_those_of_the_code() -> None:
    """The table of exit codes matches what the programs return."""
    text = (ROOT / "docs/reference/cli.md").read_text(encoding="utf-8")
    table = dict(re.findall(r"^\| (\d+) \| (.+?) \|$", text, re.MULTILINE))
    codes = {0, 1, FarmError.exit_code, MissingError.exit_code}
    codes |= {
        exit_status.SHRUNK,
        exit_status.BROKEN,
        exit_status.INTERRUPTED,
        exit_status.NOBODY_READS,
    }
    assert set(table) == {str(code) for code in codes}
    assert "wrong" in table[str(FarmError.exit_code)]
    assert "missing" in table[str(MissingError.exit_code)]
    assert "broke" in table[str(exit_status.BROKEN)]
    assert "interrupted" in table[str(exit_status.INTERRUPTED)]


def test_ci_runs_the_command_of_the_readme() -> None:
    """`.ci/run` has the README's test command, followed by the integration tests."""
    text = (ROOT / "README.md").read_text(encoding="utf-8")
    _, test_command = next(line for line in text.splitlines() if "pytest" in line).split("&&", 1)
    script = (ROOT / ".ci" / "run").read_text(encoding="utf-8")
    command = test_command.split("#")[0].strip()
    _, found, rest = script.partition(f"\nstep {command} $timings\n")
    assert found
    assert 'pytest -m "$tier"' in rest


def test_the_readme_opens_with_two_commands() -> None:
    """The first block has two lines that can be pasted."""
    text = (ROOT / "README.md").read_text(encoding="utf-8")
    block = text.split("```")[1].splitlines()[1:]
    assert [line.split("#")[0].strip() for line in block] == [
        "pip install uv && uv run fuzz run resp --minutes 1",
        "pip install uv && uv run --all-extras pytest",
    ]


UNTRUE = [
    ("`fuzz fly`", "fuzz has no command fly"),
    ("`fuzz run --altitude 3`", "No such option"),
    ("```\n$ uv run fuzz list && fuzz fly\n```", "fuzz has no command fly"),
    ("```sh\nuv run triage show crash-1 --in-colour\n```", "No such option"),
    ("```\nfuzz replay\n```", "fuzz replay needs"),
]


@pytest.mark.parametrize(("markdown", "expected"), UNTRUE, ids=[text for text, _ in UNTRUE])
def test_an_untrue_document_is_caught(markdown: str, expected: str) -> None:
    """A nonexistent command, option or argument is detected wherever it is written."""
    assert any(expected in (objection(command) or "") for command in quoted(markdown))


def test_a_dead_link_is_caught(tmp_path: pathlib.Path) -> None:
    """A link to a missing file or heading is detected. Web addresses are ignored."""
    document = tmp_path / "README.md"
    document.write_text(
        "# Exit codes\n[a](gone.md) [b](#exit-codes) [c](#gone) [d](https://example.org)\n",
        encoding="utf-8",
    )
    assert dead_links(document) == ["gone.md", "#gone"]
