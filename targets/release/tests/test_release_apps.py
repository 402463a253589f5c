"""The check `apps` starts and visits a small shop, and reports each injected bug in one line."""

from __future__ import annotations

import os
import pathlib
import signal

import pytest

from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, pause
from fuzzfarm.targets.release.apps.check import check
from fuzzfarm.targets.release.apps.complaints import complaints, shown
from fuzzfarm.targets.release.apps.html import Document
from fuzzfarm.targets.release.apps.settings import names
from fuzzfarm.targets.release.project import FILES, project
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import machine_load, notes
from fuzzfarm.targets.toolkit.oracles import Violation

SHOP = '''
import http.server, os, subprocess, sys, threading, traceback, urllib.parse, warnings

port, fault = int(sys.argv[1]), sys.argv[2]
FORM = """<form action="/search"><input name="q"></form>
<form method="post"><input type="hidden" name="token" value="t&amp;1"><input name="user">
<input type="password" name="password"><button name="go" value="in">Log in</button></form>"""
SENT = {"token": ["t&1"], "user": ["ann"], "password": ["secret"], "go": ["in"]}


class Shop(http.server.BaseHTTPRequestHandler):
    def answer(self, text, status=200, kind="text/html", **headers):
        self.send_response(status)
        for name, value in {"Content-Type": kind, **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        if self.path == "/login":
            return self.answer(FORM.replace("user", "usr") if fault == "form" else FORM)
        if self.path == "/account":
            knows = "visitor=ann" in self.headers.get("Cookie", "")
            return self.answer("<p>Hello <b>Ann</b> &amp; all" if knows else "Who are you?")
        if self.path == "/api/items":
            return self.answer("[1, 2" if fault == "json" else "[1, 2]", kind="application/json")
        if fault == "dies":
            os._exit(3)
        if fault == "silent":
            threading.Event().wait()
        if fault == "away":
            return self.answer("", 302, Location="https://example.org/")
        if fault == "short":
            return self.answer("<title>Shop</title>Welcome", **{"Content-Length": "1000"})
        self.answer(
            f"<!DOCTYPE html><title>{'Shpo' if fault == 'title' else 'Shop'}</title>Welcome",
            500 if fault == "status" else 200,
        )
        if fault == "traceback":
            try:
                {}["price"]
            except KeyError:
                traceback.print_exc()
        if fault == "warning":
            warnings.warn("old prices", DeprecationWarning)

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if urllib.parse.parse_qs(body) != SENT:
            return self.answer("no such user", 403)
        cookie = "" if fault == "login" else "visitor=ann; Secure; HttpOnly"
        self.answer("", 303, Location="/account", **{"Set-Cookie": cookie})


if fault == "start":
    sys.exit("no database")
subprocess.Popen(["sleep", "1000"], start_new_session=True)
http.server.HTTPServer(("127.0.0.1", port), Shop).serve_forever()
'''
APP = """[project]
name = "shop"

[tool.fuzzfarm.apps.shop]
prepare = ["touch {{folder}}/ready"]
start = "python3 shop.py {{port}} {fault}"
page_s = {page_s}
pages = [
    {{path = "/", title = "Shop", has = ["Welcome", "<!DOCTYPE html>"]}},
    {{path = "/login", form = {{user = "ann", password = "secret"}}, has = ["Hello Ann & all"]}},
    {{path = "/account", has = ["Hello Ann"]}},
    {{path = "/api/items", type = "application/json"}},
]
"""


@pytest.fixture
def here(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    folder = tmp_path / "work"
    folder.mkdir()
    (folder / "shop.py").write_text(SHOP, encoding="utf-8")
    monkeypatch.chdir(folder)
    monkeypatch.setenv(FILES, str(tmp_path / "files"))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", None)
    write(folder)
    return folder


def write(folder: pathlib.Path, fault: str = "none", page_s: float = 30.0, more: str = "") -> None:
    text = APP.format(fault=fault, page_s=page_s) + more
    (folder / "pyproject.toml").write_text(text, encoding="utf-8")


def left_in(folder: pathlib.Path) -> list[str]:
    """Return the command lines of the processes whose working directory is `folder`."""
    found = []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (process / "cwd").readlink() == folder and int(process.name) != os.getpid():
                found.append((process / "cmdline").read_text())
        except OSError:
            continue
    return found


@pytest.mark.integration
def test_a_correct_application_passes_and_is_cleaned_up(here: pathlib.Path) -> None:
    assert check(b"shop 1", project()).startswith("4 pages, started in ")
    assert left_in(here) == []
    assert sorted(path.name for path in here.parent.iterdir()) == ["files", "work"]
    assert list((here.parent / "files" / "apps").iterdir()) == []


@pytest.mark.integration
@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ("title", "page /: title: expected 'Shop', got 'Shpo'; see "),
        ("status", "page /: status: expected 200, got 500; see "),
        ("traceback", "page /: log: traceback: KeyError: 'price'; see "),
        ("warning", "page /: log: .*DeprecationWarning: old prices; see "),
        (
            "dies",
            "page /: request failed: no response: .*; page /: the application "
            "exited: exit code 3; see ",
        ),
        ("silent", "page /: request failed: no complete response within 0.5 s; see "),
        (
            "login",
            "page /login: text: expected 'Hello Ann & all', got 'Who are you.'; page /a",
        ),
        ("json", "page /api/items: type: expected JSON, got '.1, 2': "),
        (
            "away",
            "page /: request failed: the page leads out of the application, "
            "to https://example.org/; ",
        ),
        (
            "form",
            "page /login: request failed: no form has the fields user, password; .*: q; token, usr",
        ),
        (
            "short",
            "page /: request failed: no response: "
            "IncompleteRead.26 bytes read, 974 more expected.; ",
        ),
        ("start", "the application did not start: exit code 1: no database"),
    ],
)
def test_an_injected_bug_is_reported_in_a_line(
    here: pathlib.Path, monkeypatch: pytest.MonkeyPatch, fault: str, message: str
) -> None:
    monkeypatch.setattr(
        machine_load, "probe", lambda _: machine_load.Load()
    )  # machine load must not excuse a page that times out
    write(here, fault, page_s=0.5 if fault == "silent" else 30.0)
    with pytest.raises(Violation, match=f"^release: shop: {message}") as caught:
        check(b"shop 1", project())
    assert "\n" not in str(caught.value)
    kept = {path.name for path in (here.parent / "files" / "apps" / "shop").iterdir()}
    assert "log.txt" in kept
    assert ("1-front.html" in kept) == (fault not in ("dies", "silent", "short", "start"))
    assert left_in(here) == []


@pytest.mark.integration
def test_a_finding_shows_the_commands_and_requests(
    here: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lines: list[str] = []
    monkeypatch.setattr(notes, "_sink", lines.append)
    write(here, "form")
    with pytest.raises(Violation) as caught:
        check(b"shop 1", project())
    assert caught.value.oracle == "release: shop: page /login: answer"
    assert lines[1].startswith("command: ['python3', 'shop.py', ")
    assert lines[2:4] == ["request: 'GET /'", "request: 'submit a form at /login'"]


@pytest.mark.integration
def test_a_daemon_of_prepare_runs_with_the_application_and_may_clean_up(here: pathlib.Path) -> None:
    daemon = "trap 'read it < log; echo $it > ended; exit' TERM; : > up; sleep 1000 & wait"
    script = f"({daemon}) > /dev/null 2>&1 &\nuntil [ -e up ]; do sleep 0.01; done\n"
    (here / "daemon.sh").write_text(script, encoding="utf-8")
    (here / "shop.py").write_text(f"open('log', 'w').write('started')\n{SHOP}", encoding="utf-8")
    text = APP.format(fault="none", page_s=30.0).replace("touch {folder}/ready", "sh daemon.sh")
    (here / "pyproject.toml").write_text(text, encoding="utf-8")
    assert check(b"shop 1", project()).startswith("4 pages")
    assert (here / "ended").read_text(encoding="utf-8") == "started\n"
    assert left_in(here) == []


@pytest.mark.integration
def test_log_lines_listed_as_quiet_are_ignored(here: pathlib.Path) -> None:
    write(here, "warning", more='quiet = ["old prices"]\n')
    assert check(b"shop 1", project()).startswith("4 pages")


@pytest.mark.integration
def test_only_new_lines_of_a_configured_log_are_read(here: pathlib.Path) -> None:
    (here / "own.log").write_text("ERROR of yesterday\n", encoding="utf-8")
    write(here, more='logs = ["own.log"]\n')
    assert check(b"shop 1", project()).startswith("4 pages")
    text = (here / "shop.py").read_text(encoding="utf-8")
    line = 'print("ERROR of today", file=open("own.log", "a"))\n'
    (here / "shop.py").write_text(text + line, encoding="utf-8")
    (here / "shop.py").write_text(text.replace("\nclass", f"\n{line}class", 1), encoding="utf-8")
    with pytest.raises(Violation, match="startup log: ERROR of today; see"):
        check(b"shop 1", project())
    assert (here.parent / "files" / "apps" / "shop" / "log-1-own.log").is_file()


@pytest.mark.integration
@pytest.mark.core
def test_a_run_that_is_killed_leaves_nothing(here: pathlib.Path) -> None:
    """Each application is a scenario, and its failure is a crash.

    Killing the run also stops the shop.
    """
    farm = Farm(here.parent / "home", here)
    write(here, more='\n[tool.fuzzfarm.apps.closed]\nstart = "python3 shop.py {port} status"\n')
    done = farm.fuzz("run", "release:apps")
    assert done.code == 1, done.stdout + done.stderr
    assert "release: closed: page /: status" in done.stdout
    assert "shop: 1 execution in " in done.stdout
    text = APP.format(fault="silent", page_s=30.0)
    noted = text.replace("prepare = [", """prepare = ["sh -c 'echo {folder} > scratch'", """)
    (here / "pyproject.toml").write_text(noted, encoding="utf-8")
    process = farm.start("run", "release:apps")
    while not any("sleep" in line for line in left_in(here)):
        assert process.poll() is None
        pause(0.05)
    scratch = pathlib.Path((here / "scratch").read_text(encoding="utf-8").strip())
    assert (scratch / "ready").is_file()
    os.killpg(process.pid, signal.SIGKILL)
    process.communicate()
    assert farm.wait_until_alone(PATIENCE_S) == []
    assert not scratch.exists()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (
            "[tool.fuzzfarm]\napps = 1",
            "apps = 1 is not a table: write .tool.fuzzfarm.apps.shop. start = ",
        ),
        ("[tool.fuzzfarm.apps.shop]\nstart = ''", "'' is an empty command: name a program"),
        ("[tool.fuzzfarm.apps.shop]\nport = 1", "has the unknown key 'port': use start, prepare"),
        ("[tool.fuzzfarm.apps.shop]\npages = []", "lacks the key start: give a string"),
        (
            "[tool.fuzzfarm.apps.shop]\nstart = 'a \"b'",
            "is not a valid command: No closing quotation",
        ),
        ("[tool.fuzzfarm.apps.'a b']\nstart = 'a'", "use only letters, digits, - and _"),
        (
            "[tool.fuzzfarm.apps.shop]\nstart = 'a'\npages = [{path = 'a'}]",
            "apps.shop.: page 1: path = 'a' must begin with /",
        ),
        (
            "[tool.fuzzfarm.apps.shop]\nstart = 'a'\npages = [{path = '/', form = {a = []}}]",
            "form: a = .. must be a string or a number",
        ),
    ],
)
def test_an_invalid_configuration_is_rejected(here: pathlib.Path, text: str, message: str) -> None:
    (here / "pyproject.toml").write_text(f"[project]\nname = 'shop'\n{text}\n", encoding="utf-8")
    with pytest.raises(FarmError, match=message):
        names(project())


def test_a_project_without_applications_has_nothing_to_check(here: pathlib.Path) -> None:
    (here / "pyproject.toml").write_text("[project]\nname = 'shop'\n", encoding="utf-8")
    (name,) = names(project())
    message = "skipped: no application is configured; add one, such as [tool.fuzzfarm.apps.shop] "
    assert check(f"{name} 1".encode(), project()).startswith(message)


def test_a_program_that_is_missing_is_reported(here: pathlib.Path) -> None:
    text = APP.format(fault="none", page_s=1).replace("python3", "no-such-program")
    (here / "pyproject.toml").write_text(text, encoding="utf-8")
    with pytest.raises(
        MissingError, match="application shop: 'no-such-program' cannot be started: No "
    ):
        check(b"shop 1", project())
    with pytest.raises(FarmError, match="no application 'shpo'; choose from: shop"):
        check(b"shpo 1", project())


@pytest.mark.parametrize(
    "line",
    [
        "ERROR:root:oops",
        "[2026-01-01 00:00:00] local.ERROR: boom {}",
        "2026/01/01 00:00:00 [error] 12#12: *1 open() failed",
        "[Thu Jan 01 12:00:00 2026] PHP Deprecated:  Function each() is deprecated",
        "[Thu Jan 01 12:00:00 2026] [php:warn] [pid 1] undefined",
        "(node:123) [DEP0005] DeprecationWarning: Buffer() is deprecated",
        "TypeError: Cannot read properties of undefined (reading 'x')",
        "django.db.utils.OperationalError: no such table",
        '{"level":50,"time":1,"msg":"x"}',
        "time=1 level=warning msg=x",
        "panic: runtime error: index out of range",
    ],
)
def test_an_error_in_the_log_is_detected(line: str) -> None:
    assert complaints(f"started\n\x1b[31m{line}\x1b[0m\n") == [line]


@pytest.mark.parametrize(
    "line",
    [
        '127.0.0.1 - - [01/Jan/2026 12:00:00] "GET /ERROR HTTP/1.1" 200 -',
        "[Thu Jan 01 12:00:00 2026] 127.0.0.1:1 [200]: GET /WARNING",
        "no errors, 0 warnings",
        "registered ErrorHandler",
        "WARNING: This is a development server. Do not use it in a production deployment.",
    ],
)
def test_harmless_log_lines_are_ignored(line: str) -> None:
    assert complaints(line) == []


def test_a_php_warning_in_a_page_is_detected() -> None:
    page = """A page<br />
        <b>Warning</b>:  Undefined variable $price in <b>/srv/index.php</b> on line <b>3</b><br />
        Notice: we are closed in May on Mondays"""
    message = "Warning: Undefined variable $price in /srv/index.php on line 3"
    assert shown(Document(page).text) == [message]
    assert shown(Document(page).text, ["Undefined variable"]) == []


def test_a_form_sends_what_a_browser_sends() -> None:
    (form,) = Document(
        """<title>A
        b</title><svg><title>icon</title></svg><form method=POST>
        <input name=a value=1><input type=checkbox name=b><input type=checkbox name=c checked>
        <input type=radio name=d value=1><input type=radio name=d value=2 checked>
        <select name=e><option value=1>one<option selected>two</select>
        <select name=f><option>one<option>two</select><textarea name=g>x &lt; y</textarea>
        <input type=submit name=save value=Save><input type=submit name=send value=Send></form>"""
    ).forms
    kept = [("a", "1"), ("c", "on"), ("d", "2"), ("e", "two"), ("f", "one"), ("g", "x < y")]
    assert form.filled({}) == [*kept, ("save", "Save")]
    assert form.filled({"a": "2", "send": "Send"}) == [*kept[1:], ("a", "2"), ("send", "Send")]
