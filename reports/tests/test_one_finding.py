"""Each kind of finding has the same location, reproducer and certainty in every output."""

import base64
import html
import json
import re
import zlib
from typing import NamedTuple

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.events import events
from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.output import findings, fitting
from fuzzfarm.harness.output.presentation import layout, presenting
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.tests.descriptions import event_of
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.command_group import reports
from fuzzfarm.targets.toolkit import notes, oracles
from fuzzfarm.targets.toolkit.trial_evidence import Evidence
from fuzzfarm.triage.command_group import triage
from fuzzfarm.triage.github import body

FRAMES = (
    Frame("fuzzfarm.targets.frontends.api.sending", "send", 50, "/lib/fuzzfarm/sending.py"),
    Frame("shop.cart", "pay", 7, "/srv/shop/cart.py", "rows[0]", "return rows[0]"),
)
STACK = "Traceback (most recent call last):\nIndexError: no rows\n"
PACKAGE, APPLICATION = "pyfunction:package@name://shop", "api:requests@app://shop:app"
WORDS = " ".join(f"w{number}" for number in range(110))
CURL = f"curl -i -X POST http://localhost:8000/pay --data-raw '{WORDS}'"
PIPED = r"printf -- '\x00' | curl -i -X POST http://localhost:8000/pay --data-binary @-"


class Kind(NamedTuple):
    selection: str
    data: bytes
    shown: str
    """The text that every output must have in one piece."""
    text: str = STACK
    case: CaseReport | None = None
    evidence: Evidence | None = None


def program(argument, **fields):
    record = {"program": 1, "steps": [["call", "shop:pay", [argument], {}]], **fields}
    return json.dumps(record, separators=(",", ":")).encode()


def noted(*lines):
    return "\n  ".join([notes.HEADING, *lines]) + f"\n\n{STACK}"


KINDS = {
    "bytes": Kind("pyharness:atheris@file://fuzz_shop.py", b"a:b", "'a:b'"),
    "notes": Kind("resp:parse@redis-py", b"1", "sent: b'+1'", noted("mode: 2", "sent: b'+1'")),
    "call": Kind(PACKAGE, program(""), "pay('')"),
    "call that its note has cut": Kind(
        PACKAGE, program(WORDS), f"pay('{WORDS}')", noted(f"call: {oracles.shown(WORDS)}")
    ),
    "request": Kind(APPLICATION, b"{}", CURL, f"{STACK}Request:  {CURL}\nResponse: 500\n"),
    "binary request": Kind(APPLICATION, b"{}", PIPED, f"{STACK}Request:  {PIPED}\n"),
    "request in an exception group": Kind(APPLICATION, b"{}", CURL, f"  | Request:  {CURL}\n"),
    "test": Kind(
        "pytest:tests@suite://t.py",
        b"t.py::test_pay\0A",
        "amount=901",
        case=CaseReport("t.py::test_pay", arguments=("amount=901",)),
    ),
    "state machine": Kind(
        "kv:model@reference", b"A", "put(key=0)", f"state = Model()\nstate.put(key=0)\n\n{STACK}"
    ),
    "messages": Kind("wire:messages@server://mine", b'{"send": "GET a"}\n', "sent: b'GET a'"),
    "go": Kind("gofuzz:fuzz@package://shop?func=FuzzPay", b"go test fuzz v1\nint(7)\n", "int(7)"),
    "schedule": Kind(
        "cluster:faults@cluster://mine",
        b"seed 1",
        "kill leader",
        evidence=Evidence(("seed 1", "1.0 kill leader", "2.0 end")),
    ),
}


@pytest.fixture
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    return open_home(tmp_path / "home")


def stored(home, kind, frames=FRAMES):
    facts = {"frames": frames, "text": kind.text, "case": kind.case, "evidence": kind.evidence}
    failure = Failure("exception", "IndexError", "no rows", **facts)
    check = re.split("[:@]", kind.selection, maxsplit=2)
    fields = (*check, "shop", None, failure, ("shop",), kind.data, "run", 1.0)
    return store.record(home, store.Occurrence(*fields, failed=1, tries=1))[0]


def printed(command, *words):
    return CliRunner().invoke(command, words, catch_exceptions=False).stdout


def summary(home, crash):
    """Write the event log of a run that has found the crash, and return its summary."""
    job = crash.example.selection
    end = events.RunFinished("budget", 1, (crash.id,), (), (), 1.0)
    logged = [
        events.RunStarted((job,), (job,), 1.0, 1, 1, "fuzz run"),
        events.CrashFound(crash.id, True, "confirmed", "1/1", crash.kind, "", 1, crash.replay),
        event_of(presenting.of_crash(crash)),
        end,
    ]
    lines = [events.to_json(events.Envelope("run", 1.0, job, event)) for event in logged]
    home.run("run").mkdir()
    (home.run("run") / "events.jsonl").write_text("\n".join(lines) + "\n")
    record = RunRecord()
    for line in lines:
        record.note(job, events.from_json(line).event)
    return "\n".join(
        fitting.fitted(findings.crashes(record, end, findings.SummaryLayout(terminal=80)), 80)
    )


def outputs(home, crash):
    texts = {"summary": summary(home, crash)}
    page = printed(reports, "build", "--format", "html")
    packed = re.search(r'"folds": "(.*?)"', page)[1]
    (details,) = json.loads(zlib.decompress(base64.b64decode(packed)))
    sarif = json.loads(printed(triage, "export", "--format", "sarif"))
    return texts | {
        "list": printed(triage, "list", "-v"),
        "show": printed(triage, "show", crash.id),
        "report": printed(reports, "build"),
        "table": html.unescape(page.partition("<main>")[2].partition("</main>")[0]),
        "details": html.unescape(details),
        "Markdown": printed(triage, "export", "--format", "markdown"),
        "JUnit": html.unescape(printed(triage, "export", "--format", "junit")),
        "SARIF": sarif["runs"][0]["results"][0]["message"]["text"],
        "issue": "\n".join([*body.labels(crash), body.issue(crash, body.TargetContent())]),
    }


@pytest.mark.integration
@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS)
def test_every_output_has_the_whole_finding_and_no_internal_name(home, kind):
    crash = stored(home, kind)
    for name, text in outputs(home, crash).items():
        for part in (crash.id, "IndexError", "shop/cart.py:7", kind.shown):
            assert part in text, name
        # Without the project's files, only the full name is sure to select the job.
        prose = re.sub(r"fuzz replay input .*", "", text)
        assert re.findall(r".*(?:@\w+://|pyfunction|pyharness|gofuzz).*", prose) == [], name


@pytest.mark.integration
def test_every_output_marks_a_possible_bug(home):
    crash = stored(home, Kind(PACKAGE, program(None, doubt="None may be invalid"), ""))
    texts = outputs(home, crash)
    assert "possible: IndexError" in texts.pop("list")
    assert re.findall(r"(\w+) (?:bugs|crashes)</dt><dd>(\d)", texts["table"]) == [
        ("Open", "0"),
        ("Possible", "1"),
    ]
    for name, text in texts.items():
        assert "only a possible bug, because None may be invalid" in text, name


@pytest.mark.integration
def test_a_command_that_does_not_fit_is_absent(home):
    command = f"curl -i http://localhost/{'x' * 20_000}"
    crash = stored(home, Kind(APPLICATION, b"{}", "", f"{STACK}Request:  {command}\n"))
    texts = outputs(home, crash)
    assert command in texts.pop("show")
    assert "curl" not in texts.pop("list") + printed(triage, "list", "--compact")
    for name, text in texts.items():
        assert "curl" not in text, name
        assert f"`triage show {crash.id}` prints" in text, name


def test_no_finding_is_located_in_the_machinery_of_fuzzfarm(home):
    crash = stored(home, KINDS["request"], frames=FRAMES[:1])
    assert presenting.of_crash(crash).location is None


def test_one_line_does_not_pass_the_last_request_off_as_all_of_them(home):
    text = f"{STACK}Request:  {PIPED}\nResponse: 201\nRequest:  {CURL}\n"
    finding = presenting.of_crash(stored(home, Kind(APPLICATION, b"{}", "", text)))
    assert layout.one_line(finding) == f"last of 2 requests: {CURL}"
    assert layout.script(finding) == f"{PIPED}\n{CURL}"


@pytest.mark.integration
@pytest.mark.parametrize("width", [60, 80, 120])
def test_the_list_has_a_header_and_fits_the_terminal(home, monkeypatch, width):
    for kind in KINDS.values():
        stored(home, kind)
    monkeypatch.setenv("COLUMNS", str(width))
    lines = printed(triage, "list", "-v").splitlines()
    assert lines[0].split()[:3] == ["CRASH", "STATE", "KIND"]
    assert max(map(len, lines)) <= width
    assert not [line for line in lines if "curl" in line and "…" in line]
    assert lines[-1].startswith("next: triage show crash-")
    header, *rows, _ = printed(triage, "list").splitlines()
    assert header.split() == ["CRASH", "STATE", "FAILURE"]
    assert max(map(len, rows)) <= width
    assert [row[:18] for row in rows] == [line[:18] for line in lines if line.startswith("crash-")]


def test_prose_is_not_wrapped_inside_a_command():
    lines = fitting.fitted(["there are more, and `triage list --all` lists them"], 30)
    assert [*lines] == ["there are more, and", "  `triage list --all` lists", "  them"]


def test_a_long_value_is_cut_but_its_label_is_not(home):
    label = "reply that a client with the default settings has received from the server"
    crash = stored(home, KINDS["notes"]._replace(text=noted(f"{label}: {WORDS}")))
    (line,) = layout.reproducer_lines(presenting.of_crash(crash), layout.BRIEF)
    assert re.fullmatch(rf"{label}: w0 .*….* w109", line)
