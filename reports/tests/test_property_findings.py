"""Every output shows the failure of a Hypothesis test as a bug report, without encoded choices."""

import base64
import contextlib
import dataclasses
import io
import re
import zlib

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import of
from fuzzfarm.harness.events import events
from fuzzfarm.harness.failures.case_report import CaseReport, Cause, SuspectedLine
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.output.console import Console
from fuzzfarm.harness.output.crash_description import early_title
from fuzzfarm.harness.output.presentation import layout, presenting, stacks, suspects
from fuzzfarm.harness.output.tests.descriptions import event_of
from fuzzfarm.harness.support.home import find_home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.triage.commands import list as list_command
from fuzzfarm.triage.commands import show
from fuzzfarm.triage.crash_entry import CrashEntry
from fuzzfarm.triage.export import junit, markdown
from fuzzfarm.triage.github import body

LIBRARY = """
def fee(amount):
    if amount > 900:
        return amount - 1
    return amount
"""
TESTS = '''
from hypothesis import given, strategies as st
import lab, pytest

@pytest.mark.parametrize("factor", [1, 2], ids=["once", "doubled"])
@given(amount=st.integers(0, 1000))
def test_fee(factor, amount):
    """A fee keeps the amount."""
    assert lab.fee(factor * amount) == factor * amount
'''
ENCODED = re.compile(r"reproduce_failure|base64|\d (bytes|B)\b|00000000  |\\x00")
OLD_TEXT = """\
t.py::test_it
@reproduce_failure('6.150.0', b'AEE3')
Falsifying example: test_it(
    items=[1,
     2],
    flag=False,
)
@example(items=[1, 2], flag=False)
Draw 1: 5

the stack"""


@pytest.fixture(scope="module")
def ran(tmp_path_factory):
    project = tmp_path_factory.mktemp("fees")
    (project / "lab.py").write_text(LIBRARY)
    (project / "test_lab.py").write_text(TESTS)
    farm = Farm(project / ".fuzz", project)
    options = ("--executions", "400", "--jobs", "1", "--seed", "1", "--junit", "run.xml")
    done = farm.fuzz("run", "test_lab.py", *options)
    (crash,) = store.crashes(find_home(farm.home))
    return farm, done, crash


def invoked(command, farm, *words):
    return CliRunner().invoke(command, [*words, "--home", str(farm.home)]).output


def built(farm, form):
    text, _ = farm.start("build", "--format", form, room="reports").communicate(timeout=300)
    return text


def unpacked(page):
    packed = re.findall(r'"(eJ[\w+/=]+)"', page)
    return "".join(zlib.decompress(base64.b64decode(part)).decode() for part in packed)


@pytest.mark.integration
def test_each_output_has_the_report_and_the_further_example(ran):
    farm, done, crash = ran
    issue = body.issue(crash, body.TargetContent())
    outputs = {
        "summary": done.stdout,
        "JUnit of the run": (farm.project / "run.xml").read_text(),
        "show": invoked(show.command, farm, crash.id),
        "issue": re.sub(r"(?s)<details>.*?</details>|<!--.*?-->", "", issue),
        "Markdown": markdown.document([CrashEntry(crash)]),
        "JUnit": junit.document([CrashEntry(crash)]),
        "SARIF": farm.triage("export", "--format", "sarif").stdout.split('"message"')[1],
        "report": built(farm, "markdown"),
        "page": unpacked(built(farm, "html")),
    }
    for name, text in outputs.items():
        assert "test_lab.py::test_fee[once]" in text, name
        assert "property: A fee keeps the amount." in text, name
        assert "arguments: amount=901" in text, name
        assert "where 900 = " in text, name
        assert "lab.py:4: return amount - 1" in text, name
        assert "amount=451" in text, name
        assert not ENCODED.search(text), name
    assert issue.count("| base64 -d") == 2
    assert set(re.findall(r"assert (\d+) ==", done.stderr)) <= {"900", "901"}
    listed = invoked(list_command.command, farm, "-v")
    assert "[once]: amount=901\n  also test_lab.py::test_fee[doubled]: amount=451" in listed
    assert "@reproduce_failure(" in invoked(show.command, farm, crash.id, "--verbose")


@pytest.mark.integration
def test_a_further_example_has_a_command_that_replays_it(ran, monkeypatch):
    farm, _, crash = ran
    monkeypatch.chdir(farm.project)
    (command,) = re.findall(r"fuzz (replay \S+/samples/.*)", invoked(show.command, farm, crash.id))
    done = farm.fuzz(*command.split())
    assert "arguments: amount=451\nobserved: AssertionError: assert 901 == " in done.stdout
    assert not ENCODED.search(done.stdout)


def crash_of(failure):
    check = ("pytest", "tests", "suite://t.py", "suite", None)
    return of(store.Occurrence(*check, failure, (), b"t.py::test_it\0A7", "run", 1.0))


@pytest.mark.parametrize("kind", ["exception", "hang", "death"])
def test_an_old_crash_shows_its_arguments(kind):
    crash = crash_of(Failure(kind, "Error", text=OLD_TEXT))
    text = "\n".join(layout.report(presenting.of_crash(crash)))
    assert "arguments: items=[1, 2], flag=False\nsteps:\n  Draw 1: 5\nobserved: Error" in text
    assert stacks.of_crash(crash) == "the stack"


@pytest.mark.parametrize(
    ("passing", "compared", "label"),
    [
        (0, 40, "suspected"),
        (0, 2, "possibly involved"),
        (5, 40, "possibly involved"),
        (39, 40, "executed"),
        (0, 0, "executed"),
    ],
)
def test_a_line_is_suspected_only_with_evidence(passing, compared, label):
    cause = Cause((SuspectedLine("lab.py", 4, "return 1", passing),) * 5, compared)
    heading, *lines = suspects.suspects(Failure("hang", "", case=CaseReport(cause=cause)))
    assert heading.startswith(f"{label} (")
    assert lines == ["  lab.py:4: return 1"] * 3


def test_a_long_summary_has_the_shrunk_values_of_every_test():
    names = tuple(f"crash-{number}" for number in range(25))
    unshrunk = Failure("exception", "AssertionError", "assert 98765")
    assert early_title(crash_of(unshrunk)) == "AssertionError"
    logged = [events.CrashesGrouped(names[:3])]
    for number, name in enumerate(names):
        case = CaseReport(f"t.py::test_{number}", arguments=(f"amount={number}",))
        crash = crash_of(dataclasses.replace(unshrunk, message="assert 0", case=case))
        logged += [
            events.CrashFound(name, True, "confirmed", "1/1", "exception", "early", 9, "replay"),
            event_of(dataclasses.replace(presenting.of_crash(crash), crash=name)),
        ]
    logged.append(events.RunFinished("budget", 1, names, (), (), wall_s=1.0))
    console = Console()
    with contextlib.redirect_stdout(io.StringIO()) as output:
        for event in logged:
            console.receive(events.Envelope("run", 1.0, "job", event))
    assert re.findall(r"amount=(\d+)", output.getvalue()) == [str(number) for number in range(25)]
    assert "early" not in output.getvalue()
