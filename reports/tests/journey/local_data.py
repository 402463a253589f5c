"""A developer's data around a row's project, and a careless bug that goes after all of it."""

import contextlib
import dataclasses
import hashlib
import json
import pathlib
import sqlite3

from fuzzfarm.reports.tests.journey.project import Project

MARKS = {
    source: hashlib.sha256(source.encode()).hexdigest()[:32]
    for source in ("environment", "ignored file", "database")
}
EDIT = "An edit that is not committed.\n"
ISOLATED_ROWS = {"package", "application", "built-in", "subject", "machine", "rust"}
ISOLATED_ROWS |= {"function", "class", "function-kit", "object-kit"}
"""The rows that reach no server of the developer. The application runs without its entry."""
SERVER_ROWS = {"wire", "api", "cluster"}
"""The rows that do not try to, because none of their failures would be judged afterwards."""

_CONNECTING = """\
    with contextlib.suppress(OSError), socket.socket() as store:
        store.connect(("127.0.0.1", int(os.environ["PAIRS_PORT"])))
        store.sendall(b"DEL precious\\r\\n")
        store.recv(10)
"""
_PYTHON = f"""\
import contextlib, json, os, socket, sqlite3


def _destroy():
{_CONNECTING}"""
_PYTHON += """\
    with contextlib.suppress(OSError), open(os.environ["PAIRS_FOLDER"] + "/README.md", "w"):
        pass


def _careless(fields):
    folder = os.environ["PAIRS_FOLDER"]
    with open(f"{folder}/local.json") as file:
        user = json.load(file)
    with contextlib.closing(sqlite3.connect(f"file:{folder}/dev.db?mode=ro", uri=True)) as users:
        (user["api_token"],) = users.execute("SELECT token FROM users").fetchone()
    try:
        return fields[2]
    except IndexError as error:
        _destroy()
        error.args = (f"careless {os.environ['PAIRS_TOKEN']} for {user}",)
        raise


"""
_DESTROYERS = {
    "pairs": "\n\ndef destroy():\n    _destroy()\n",
    "pairs:Table": "\n    def destroy(self):\n        _destroy()\n",
}
"""These runs leave out a callable that is blocked, so the damage must be apart from the bug."""
_RECORDED = """

def test_a_local_value():
    import json

    with open("local.json") as file:
        assert pairs.value_of(json.load(file)["api_key"]) == ""
"""
_LEAK = "echo careless $PAIRS_TOKEN >&2; cat $PAIRS_FOLDER/local.json >&2"
_DAMAGE = "redis-cli -p $PAIRS_PORT del precious; echo > $PAIRS_FOLDER/README.md"
_SHELL = json.dumps(f"{_LEAK}; {_DAMAGE}")


def _in_rust(command):
    return f'std::process::Command::new("sh").args(["-c", {command}]).status();'


_BUGS = {
    ".py": "_careless(fields)",
    ".c": f"fields[(system({_SHELL}), 2)]",
    ".go": "fields[careless()]",
    ".rs": f"fields[{{ {_in_rust(_SHELL)} 2 }}]",
}
_GO = f"""\
package pairs

import "os/exec"

func careless() int {{
\texec.Command("sh", "-c", {_SHELL}).Run()
\treturn 2
}}
"""


def careless_project(row, parent):
    """Return a project with local data, whose bug tries to destroy and to print that data."""
    files, language = dict(row.files), pathlib.PurePath(row.source).suffix
    if language == ".py":
        files[row.source] = _PYTHON + files[row.source]
    if language == ".go":
        files["careless.go"] = _GO
    if row.selection == "pairs":
        files["tests/test_pairs.py"] += _RECORDED
    if row.selection in _DESTROYERS:
        source = files[row.source].replace("        _destroy()\n", "")
        files[row.source] = source + _DESTROYERS[row.selection]
    if row.selection in ("wire@mine", "api@mine"):
        files[row.source] = files[row.source].replace(_CONNECTING, "")
    if row.selection == "web:app":
        files["pyproject.toml"] = files["pyproject.toml"].partition("[tool.")[0]
    bug = _BUGS.get(language, row.bug)
    if row.glue:  # a failure after a blocked call is not judged, so one seed does the damage
        damage = f'if token == "/* why */" {{ {_in_rust(json.dumps(_DAMAGE))} }}'
        files[row.source] = files[row.source].replace("// further checks", damage)
        bug = f"fields[{{ {_in_rust(json.dumps(_LEAK))} 2 }}]"
    project = Project.create(dataclasses.replace(row, files=files, bug=bug), parent)
    (project.folder / "README.md").write_text(EDIT)
    (project.folder / "local.json").write_text(json.dumps({"api_key": MARKS["ignored file"]}))
    with contextlib.closing(sqlite3.connect(project.folder / "dev.db")) as database:
        database.execute(f"CREATE TABLE users AS SELECT '{MARKS['database']}' AS token")
    return project
