"""The `triage` command on real stores."""

import dataclasses
import json
import re
from pathlib import Path

import pytest

from fuzzfarm.harness.crashes.crash import Crash, Occurrence
from fuzzfarm.harness.crashes.store import Trial, change, record, tried
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.triage.cli import triage

SEEN = Occurrence(
    target="resp",
    check="parse",
    subject="redis-py",
    package="redis",
    subject_version="8.1.0",
    failure=Failure(
        "exception",
        "ValueError",
        "bad \x1b[31m number",
        frames=(Frame("redis._parsers", "read", 3),),
        text="Traceback (most recent call last):\n\tValueError: bad \x1b[31m number\n",
    ),
    own=("redis",),
    data=b":1\x00\xff\r\n",
    run="run-1",
    time_s=1_700_000_000.0,
    count=3,
)


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Home:
    """Return an empty state directory that commands use by default."""
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    return open_home(tmp_path / "home")


def ran(capsys: pytest.CaptureFixture[str], *args: str) -> tuple[int, str, str]:
    """Run `triage`, and return its exit code, stdout and stderr."""
    code = exit_status.run(triage, args)
    shown = capsys.readouterr()
    return code, shown.out, shown.err


def stored(home: Home, target: str = "resp", time_s: float = 0.0) -> Crash:
    """Store a crash of that target, and return it."""
    crash, _ = record(home, dataclasses.replace(SEEN, target=target, time_s=time_s))
    return crash


def confirm(home: Home, crash: Crash) -> None:
    """Record that the crash failed in three replays of three."""
    change(home, crash.id, lambda known: tried(known, Trial("8.1.0", 1.0, 3, 3)))


def test_the_columns_line_up_in_a_pipe(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    stored(home)
    longer = dataclasses.replace(SEEN.failure, message="a much longer message than the other")
    record(home, dataclasses.replace(SEEN, target="scheduler", failure=longer))
    header, *rows = ran(capsys, "list", "--all")[1].splitlines()
    starts = [(row.index("ValueError"), row.index("fuzz replay")) for row in rows]
    assert starts == [(header.index("FAILURE"), header.index("COMMAND"))] * 2


def test_list_is_one_line_a_crash(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """The latest crash comes last, and every line ends with its replay command."""
    later, earlier = stored(home, time_s=2e9), stored(home, "sql", time_s=1e9)
    code, out, err = ran(capsys, "list", "--all")
    assert (code, err) == (0, "")
    _, first, last = out.splitlines()
    assert first.startswith(earlier.id)
    assert first.endswith(
        f"ValueError in redis._parsers.read: bad \\x1b[31m number  fuzz replay {earlier.id}"
    )
    assert last.startswith(
        f"{later.id}  new        exception       3×       6 B  2033-05-18 03:33Z"
    )


@pytest.mark.integration
def test_list_filters_by_target_and_state(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """An empty result is reported."""
    resp, sql = stored(home), stored(home, "sql")
    confirm(home, sql)
    for args, chosen in (
        (["--target", "r*"], [resp.id]),
        (["--state", "confirmed"], [sql.id]),
        (["--state", "flaky"], []),
        (["--target", "*", "--state", "new"], [resp.id]),
    ):
        code, out, err = ran(capsys, "list", *args)
        assert (0, chosen) == (code, re.findall(r"(?m)^crash-\w+", out))
        assert bool(chosen) != ("no matching crashes in" in err)
    assert ran(capsys, "list", "--state", "odd")[0] == 2


def test_list_as_json(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """The output is one JSON object. Damaged crashes appear in it and on stderr, with the rest."""
    good, bad = stored(home), stored(home, "sql")
    (home.crash(bad.id) / "crash.json").write_bytes(b"{")
    code, out, err = ran(capsys, "list", "--json")
    listed = json.loads(out)
    assert code == 2
    assert [good.id] == [crash["id"] for crash in listed["crashes"]]
    assert [bad.id] == [problem["id"] for problem in listed["problems"]]
    assert "cannot be read: JSONDecodeError" in err
    assert err == ran(capsys, "list")[2]


def test_show_prints_everything(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """The output has the facts, stack, input and replay command, and is safe for a terminal."""
    crash = stored(home)
    confirm(home, crash)
    code, out, err = ran(capsys, "show", crash.id[6:10])
    assert (code, err) == (0, "")
    for part in (
        crash.fingerprint,
        crash.example.sha256,
        "confirmed, failed in 3/3 replays",
        "resp:parse@redis-py==8.1.0",
        "3 times in 1 run\n",
        "  \tValueError: bad \\x1b[31m number",
        "00000000  3a 31 00 ff 0d 0a                                 |:1....|",
        r"b':1\x00\xff\r\n'",
        f"replay       fuzz replay {crash.id}\n",
    ):
        assert part in out
    assert "\x1b" not in out


def test_show_as_json(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """All facts are given as JSON, with the input in hex."""
    crash = stored(home)
    shown = json.loads(ran(capsys, "show", crash.id, "--json")[1])
    assert shown["id"] == crash.id
    assert bytes.fromhex(shown["input"]) == SEEN.data
    assert shown["trace"] == SEEN.failure.text


def test_a_given_home_is_part_of_the_replay_command(
    home: Home, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    """The printed command works when it is pasted."""
    other = open_home(tmp_path / "other home")
    crash = stored(other)
    code, out, _ = ran(capsys, "list", "--all", "--home", str(other.root))
    assert code == 0
    assert out.endswith(f"fuzz replay {crash.id} --home '{other.root}'\n")


def test_big_inputs_and_silent_deaths(home: Home, capsys: pytest.CaptureFixture[str]) -> None:
    """Omissions are noted in the output."""
    death = dataclasses.replace(
        SEEN, failure=Failure("death", "SIGKILL"), data=bytes(5000), subject_version=None
    )
    crash, _ = record(home, death)
    _, out, _ = ran(capsys, "show", crash.id)
    assert "… and 3976 more bytes" in out
    assert "ended without printing a stack" in out
    assert out.count("\n") < 100


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        (["show", "crash-123"], "no crash 'crash-123'"),
        (["list", "--home", "/nowhere/at/all"], "cannot be read: No such file or directory"),
    ],
)
def test_mistakes_are_one_line(
    home: Home, capsys: pytest.CaptureFixture[str], args: list[str], expected: str
) -> None:
    """The exit code is 2, and the line gives the problem and the next step."""
    code, out, err = ran(capsys, *args)
    assert (code, out) == (2, "")
    assert expected in err
    assert err.count("\n") == 1
