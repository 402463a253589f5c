"""Made-up secrets from local files and from responses reach nothing that can be published."""

import contextlib
import hashlib
import json
import py_compile
import sqlite3

import pytest

from fuzzfarm.harness.engines.programs.tests import shop
from fuzzfarm.harness.tests.farm import Farm, git

pytestmark = pytest.mark.integration

KEYS = {
    name: hashlib.sha256(name.encode()).hexdigest()[:24]
    for name in ("module", "conftest", "link", "database", "compared", "service", "schema")
}
BRIEFLY = ("--jobs", "1", "--seed", "1", "--executions")
PACKAGE = """
from pay._site import MASTER
def sign(who: str, path: str) -> str:
    if who == MASTER:
        return "master"
    return who + path.split("/")[1]
def load(path):
    return open(path).read().split(":")[1]
"""
TESTS = """
import pathlib, sqlite3
from conftest import EARLY
from local import ACCOUNT
from pay import load, sign
def test_sign(tmp_path):
    (stored,) = sqlite3.connect("dev.db").execute("select token from users").fetchone()
    (tmp_path / "a").write_text("written-" + str(3**20))
    linked, written = pathlib.Path("link").read_text(), (tmp_path / "a").read_text()
    for who in (f"Bearer {ACCOUNT}", EARLY, stored, linked, written):
        assert sign(who, "/orders/1")
    assert load("local.json")
"""
APPLICATION = """
import hashlib, json, pathlib, sqlite3
def from_service(name):
    return hashlib.sha256(name.encode()).hexdigest()[:24]
def app(environ, start_response):
    path = environ["PATH_INFO"]
    if path == "/openapi.json":
        body = json.loads(pathlib.Path(__file__).with_name("openapi.json").read_text())
    elif path == "/sessions":
        body = [{"about": "x" * 1000, "token": from_service("service")}]
    elif path == "/me":
        body = {"about": "x" * 1000, "api_key": from_service("schema")}
    else:
        (stored,) = sqlite3.connect("dev.db").execute("select token from users").fetchone()
        given, body = path.rpartition("/")[2], {}
        if given == stored:
            body = {"is_admin": True}
        elif hash(given) == hash(from_service("service")):
            body = {}[given, stored]
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(body).encode()]
"""


def farm_with(folder, files):
    files |= {"pyproject.toml": '[project]\nname = "pay"\nversion = "1"\n'}
    project = shop.write(folder / "project", files | {".gitignore": "local.*\n*.db\n_site.py\n"})
    with contextlib.closing(sqlite3.connect(project / "dev.db")) as connection:
        connection.execute("create table users as select ? as token", [KEYS["database"]])
    git(project, "init")
    git(project, "add", ".")
    return Farm(folder / "home", project)


def leaked(text, *folders):
    """Return the names of the keys of which the text or a file has ten characters in a row."""
    files = (path for folder in folders for path in folder.rglob("*") if path.is_file())
    text += "".join(path.read_bytes().decode("latin-1") for path in files)
    return [name for name, key in KEYS.items() if any(key[n : n + 10] in text for n in range(15))]


@pytest.mark.core
def test_a_package_run_uses_stand_ins_and_a_push_screens_older_inputs(tmp_path):
    files = {
        "pay/__init__.py": PACKAGE,
        "pay/_site.py": f"MASTER = {KEYS['compared']!r}",
        "conftest.py": "import json\nEARLY = json.load(open('local.json'))['a']",
        "local.json": json.dumps({"a": KEYS["conftest"]}),
        "tests/local.py": f"ACCOUNT = {KEYS['module']!r}",
        "tests/test_pay.py": TESTS,
    }
    farm = farm_with(tmp_path, files)
    py_compile.compile(str(farm.project / "tests/local.py"))
    (tmp_path / "outside").write_text(KEYS["link"])
    (farm.project / "link").symlink_to(tmp_path / "outside")
    done = farm.fuzz("run", "pay", "--fail-on", "new,possible", *BRIEFLY, "1500")
    assert done.code == 1, done.stderr
    assert "from local files (dev.db, local.json, local.py and 1 more)" in done.stderr
    assert "not kept in the corpus" not in done.stdout + done.stderr
    assert leaked(done.stdout + done.stderr, farm.home) == []
    (recording,) = (file.read_text() for file in farm.home.glob("recordings/*"))
    assert '["Bearer ' in recording
    assert f"written-{3**20}" in recording
    assert all("masking" not in crash["example"]["failure"] for crash in farm.crashes.values())

    (corpus,) = farm.home.glob("corpus/*/[!.]*")
    for data in (KEYS["link"].encode(), KEYS["compared"].encode()):
        (corpus / hashlib.sha256(data).hexdigest()).write_bytes(data)
    pushed = json.loads(farm.fuzz("corpus", "push", str(tmp_path / "remote"), "--json").stdout)
    assert (pushed["withheld"], pushed["sent"] > 0) == (2, True)


@pytest.mark.core
def test_an_api_run_hides_the_credentials_in_responses(tmp_path):
    def operation(schema, *parameters):
        response = {"description": "", "content": {"application/json": {"schema": schema}}}
        return {"get": {"parameters": parameters, "responses": {"200": response}}}

    token = {"name": "token", "in": "path", "required": True, "schema": {"type": "string"}}
    paths = {
        "/sessions": operation({}),
        "/sessions/{token}": operation({}, token),
        "/me": operation({"properties": {"api_key": {"type": "integer"}}}),
    }
    document = {"openapi": "3.0.3", "info": {"title": "t", "version": "1"}, "paths": paths}
    farm = farm_with(tmp_path, {"app.py": APPLICATION, "openapi.json": json.dumps(document)})
    done = farm.fuzz("run", "app:app", *BRIEFLY, "150")
    assert len(farm.crashes) == 2, done.stdout + done.stderr
    assert "/sessions/***" in done.stdout
    assert "secret" not in done.stderr
    text = done.stdout + done.stderr + farm.journals()[-1].read_text()
    assert leaked(text, farm.home / "crashes", farm.home / "corpus") == []
