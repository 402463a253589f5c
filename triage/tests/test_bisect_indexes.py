"""`triage bisect` reads package indexes as uv does, including those that need a login."""

from __future__ import annotations

import base64
import contextlib
import http.server
import pathlib
import threading
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.jobs import environments, indexes
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.kinds import Subject
from fuzzfarm.triage.bisect.releases import released
from fuzzfarm.triage.tests import fizz

USER, PASSWORD = "reader@example.invalid", "p:/ word"
FIZZ = Subject(adapter="x:y", summary="fizz.parse", package="fizz")


class Shelf:
    """An index on loopback: `/open/`, `/closed/` (which asks for a login) and `/empty/`."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.address = ""
        for name, versions in (("open", ("1.0", "1.1")), ("closed", ("2.0", "2.1"))):
            (folder / name / "fizz").mkdir(parents=True)
            for version in versions:
                fizz.write_wheel(folder / name / "fizz", version, fizz.GOOD)
            fizz.write_index(folder / name)
        (folder / "empty").mkdir()

    def url(self, name: str, login: str = "") -> str:
        """Return the address of one of the indexes."""
        return f"http://{login}{self.address}/{name}"


@pytest.fixture
def shelf(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Shelf]:
    """Yield the server, in a project without settings and with prompts disabled."""
    made = Shelf(tmp_path / "files")
    login = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()

    class Handler(http.server.SimpleHTTPRequestHandler):
        def __init__(self, *arguments: object) -> None:
            super().__init__(*arguments, directory=str(tmp_path / "files"))

        def do_GET(self) -> None:
            is_known = self.headers.get("Authorization") == f"Basic {login}"
            if self.path.startswith("/closed/") and not is_known:
                self.send_response(401)
                self.send_header("WWW-Authenticate", 'Basic realm="fizz"')
                self.send_header("Content-Length", "0")
                self.end_headers()
            else:
                super().do_GET()

        do_HEAD = do_GET

        def log_message(self, format: str, *arguments: object) -> None:
            """Suppress the request log."""

    for name in (
        "INDEX_URL",
        "EXTRA_INDEX_URL",
        "INDEX",
        "DEFAULT_INDEX",
        "NO_INDEX",
        "FIND_LINKS",
    ):
        monkeypatch.delenv(f"UV_{name}", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("NO_PROXY", "*")
    for asking in ("builtins.input", "getpass.getpass"):
        monkeypatch.setattr(asking, lambda *_: pytest.fail("asked for a password"))
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    made.address = f"127.0.0.1:{server.server_address[1]}"
    thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
    thread.start()
    with contextlib.closing(server.socket):
        yield made
        server.shutdown()
        thread.join(10)


OPEN, CLOSED = ["1.0", "1.1"], ["2.0", "2.1"]
IN_URL = "reader%40example.invalid:p%3A%2F%20word@"
NAMED = {"UV_INDEX_MY_FIZZ_USERNAME": USER, "UV_INDEX_MY_FIZZ_PASSWORD": PASSWORD}
INDEX = '[[tool.uv.index]]\nname = "my-fizz"\nurl = "CLOSED"\n'
DEFAULT = '[[tool.uv.index]]\nurl = "OPEN"\ndefault = true\n'
SOURCE = '[tool.uv.sources]\nFizz = { index = "my-fizz" }\n'
WAYS = {
    "default index of the environment": ("", {"UV_DEFAULT_INDEX": "OPEN"}, OPEN),
    "login in the address": ("", {"UV_DEFAULT_INDEX": "LOGIN"}, CLOSED),
    "the older names": ("", {"UV_INDEX_URL": "OPEN", "UV_EXTRA_INDEX_URL": "LOGIN"}, CLOSED),
    "name in a variable": (
        "",
        {"UV_INDEX": "my-fizz=CLOSED", "UV_DEFAULT_INDEX": "OPEN", **NAMED},
        CLOSED,
    ),
    "name in the project": (INDEX + DEFAULT, NAMED, CLOSED),
    "both": (INDEX, {"UV_DEFAULT_INDEX": "OPEN", "UV_INDEX": "EMPTY", **NAMED}, CLOSED),
    "index-url": ('[tool.uv]\nindex-url = "LOGIN"\n', {}, CLOSED),
    "extra-index-url": (
        '[tool.uv]\nindex-url = "OPEN"\nextra-index-url = ["EMPTY", "LOGIN"]\n',
        {},
        CLOSED,
    ),
    "explicit, for others": (f"{INDEX}explicit = true\n{DEFAULT}", NAMED, OPEN),
    "explicit, for this one": (f"{INDEX}explicit = true\n{DEFAULT}{SOURCE}", NAMED, CLOSED),
    "the first that has it": ("", {"UV_INDEX": "EMPTY OPEN", "UV_DEFAULT_INDEX": "LOGIN"}, OPEN),
    "netrc": (INDEX + DEFAULT, {"netrc": "1"}, CLOSED),
}


@pytest.mark.integration
@pytest.mark.parametrize("way", WAYS)
def test_releases_are_listed_and_installed_from_where_uv_takes_them(
    shelf: Shelf, way: str, monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path
) -> None:
    """Listing and installing must use the same source, or a listed release may not install."""
    project, variables, versions = WAYS[way]

    def filled(text: str) -> str:
        for name in ("open", "closed", "empty"):
            text = text.replace(name.upper(), shelf.url(name))
        return text.replace("LOGIN", shelf.url("closed", IN_URL))

    pathlib.Path("pyproject.toml").write_text(filled(project), encoding="utf-8")
    for name, value in variables.items():
        if name == "netrc":
            text = f'machine 127.0.0.1 login {USER} password "{PASSWORD}"\n'
            (tmp_path / "netrc").write_text(text, encoding="utf-8")
        else:
            monkeypatch.setenv(name, filled(value))
    assert [str(version) for version in released("fizz")] == versions
    made = environments.prepare(tmp_path / "envs", FIZZ, versions[-1])
    assert made.version == versions[-1]


@pytest.mark.integration
@pytest.mark.parametrize("login", ["", "somebody@", "somebody:wrong@"])
def test_a_login_that_is_missing_or_wrong_is_one_line(
    shelf: Shelf, monkeypatch: pytest.MonkeyPatch, login: str
) -> None:
    """There is no prompt, the login is not shown, and no other index is used instead."""
    monkeypatch.setenv("UV_INDEX", shelf.url("closed", login))
    monkeypatch.setenv("UV_DEFAULT_INDEX", shelf.url("open"))
    with pytest.raises(MissingError) as refused:
        released("fizz")
    message = str(refused.value)
    assert "requires a login, or rejects the configured one" in message
    assert "UV_INDEX_NAME_USERNAME" in message
    assert f"{shelf.address}/closed" in message
    assert "somebody" not in message
    assert "\n" not in message


def test_settings_that_uv_would_not_read_do_not_count(
    shelf: Shelf, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An explicitly named file overrides `uv.toml`, which overrides `pyproject.toml`."""
    here = pathlib.Path.cwd()
    (here / "pyproject.toml").write_text('[tool.uv]\nindex-url = "http://a"\n', encoding="utf-8")
    assert indexes.variables(here)["UV_DEFAULT_INDEX"] == "http://a"
    (here / "uv.toml").write_text('[[index]]\nname = "b"\nurl = "http://b"\n', encoding="utf-8")
    assert indexes.variables(here)["UV_INDEX"] == "b=http://b"
    monkeypatch.setenv("UV_CONFIG_FILE", str(here / "other.toml"))
    assert "UV_INDEX" not in indexes.variables(here)
