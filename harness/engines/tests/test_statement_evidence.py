"""Every kind of worker reports exactly the changed statements that its executions have run."""

import os

import pytest

from fuzzfarm.harness.revisions.diff.tests.projects import repository
from fuzzfarm.harness.tests.evidence import with_evidence
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery import requirements

pytestmark = pytest.mark.integration

CHANGED = """\
def size(data):
    try:
        while True:
            if len(data) < 0:
                continue  # never
            break
        int("x")
        return -1  # never
    except ValueError:
        return len(data)
"""
PROPERTY = """
import front
from hypothesis import given, strategies as st

@given(st.binary())
def test_size(data):
    front.size(data)
"""
UNGUIDED = """
from fuzzfarm.harness.engines.choices import compatibility
compatibility.problem = lambda **_: "its internals differ"
"""
APPLICATION = """
import asyncio, json, front

PATHS = {"/size": {"get": {"responses": {"200": {"description": "the size"}}}}}
DOCUMENT = {"openapi": "3.0.3", "info": {"title": "web", "version": "1"}, "paths": PATHS}

async def app(scope, receive, send):
    body = await asyncio.to_thread(front.size, b"") if scope["path"] == "/size" else DOCUMENT
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": json.dumps(body).encode()})
"""
FILES = {
    "pyproject.toml": '[project]\nname = "front"\nversion = "1"\n',
    "sibling/__init__.py": "def size(data):\n    return 0\n",
    "front/__init__.py": "import sibling\n\n"
    "def size(data: bytes):\n    return sibling.size(data)\n",
    "fuzz_size.py": "import atheris, front\natheris.Setup([], front.size)\natheris.Fuzz()\n",
    "test_size.py": PROPERTY,
    "test_unguided.py": PROPERTY + UNGUIDED,
    "web.py": APPLICATION,
}


@pytest.mark.nightly_cases(
    "front-variables0",
    "fuzz_size.py-variables2",
    "test_size.py-variables3",
    "web:app-variables5",
    "test_unguided.py-variables4",
)
@pytest.mark.parametrize(
    ("selection", "variables"),
    [
        ("front", {}),
        ("fuzz_size.py", {}),
        ("fuzz_size.py", {"FUZZ_ATHERIS": "off"}),
        ("test_size.py", {}),
        ("test_unguided.py", {}),
        ("web:app", {}),
    ],
)
def test_the_gate_learns_which_changed_statements_ran(tmp_path, selection, variables):
    if selection == "web:app" and os.environ.get(requirements.EVERYTHING) != "all":
        pytest.importorskip("schemathesis")
    farm = repository(tmp_path, FILES, **variables)
    (farm.project / "sibling/__init__.py").write_text(CHANGED)
    options = ("--base", "HEAD", "--jobs", "1", "--executions", "100")
    done, items = with_evidence(farm, Owed.STATEMENT, "gate", selection, *options)
    assert done.code == 0, done.stdout + done.stderr
    assert ("its internals differ" in done.stdout + done.stderr) == ("unguided" in selection)
    body = CHANGED.splitlines()[1:]
    assert items == {str(index): True for index, line in enumerate(body) if "never" not in line}
