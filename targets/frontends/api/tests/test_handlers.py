"""An operation counts as tested only if a response shows that its handler was entered."""

import os

import pytest

from fuzzfarm.harness.revisions.diff.tests.projects import BRIEFLY, repository
from fuzzfarm.harness.tests.evidence import with_evidence
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.frontends.api.handlers import Handlers
from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.support import operation_reports


@pytest.mark.parametrize(
    ("method", "documented", "status", "location", "reason"),
    [
        ("GET", "200", 200, "", ""),
        ("GET", "200", 304, "", ""),
        ("GET", "200", 409, "", ""),
        ("GET", "200", 500, "", ""),
        ("GET", "200 401", 401, "", "status 401; check `login`"),
        ("GET", "200 404", 404, "", "status 404; check `base_path`"),
        ("GET", "200", 422, "", "status 422; check the document"),
        ("GET", "200", 429, "", "status 429; lift"),
        ("GET", "302", 302, "https://example.org/", ""),
        ("GET", "200 3XX", 307, "https://example.org/authors", ""),
        ("GET", "200", 307, "https://example.org/page{}", ""),
        ("POST", "303", 303, "/x/{}", ""),
        ("GET", "200", 303, "/login", "to /login; check `login`"),
        ("GET", "302", 302, "/users/sign_in?state={}", "to /users/sign_in"),
        ("GET", "302", 302, "/door?next=%2Fx%2F{}", "to /door"),
        ("GET", "200 302", 302, "/door", "to /door"),
        ("GET", "200", 302, "/en/x/{}", "to /en/x/1"),
        ("GET", "301", 301, "https://localhost/x/{}", "to https;"),
        ("POST", "307", 307, "http://localhost/x/{}/", "with a trailing slash"),
        ("GET", "200", 302, "http://[", "no valid location"),
    ],
)
def test_only_a_handlers_own_response_is_evidence(
    monkeypatch, method, documented, status, location, reason
):
    reports = []
    monkeypatch.setattr(operation_reports, "listeners", [lambda *report: reports.append(report)])
    label = f"{method} /x/{{id}}"
    handlers = Handlers({label: documented.split()}, {})
    for sent, repeated in (("1", "1"), ("%FF%3F", "\xff?"), ("2", "2")) * 5:
        reply = Reply(status, [("Location", location.format(repeated))], b"")
        handlers.observe(label, Request(method, f"/x/{sent}"), reply)
    assert reports[0] == ((label,), False, "never sent")
    assert len(reports) <= 3
    _, is_tested, detail = reports[-1]
    assert is_tested == (not reason)
    assert reason in detail


@pytest.mark.parametrize(
    ("statuses", "expected"),
    [
        ([500, 422, 422, 409, 409, 409, 500], (False, "status 409")),
        ([500] + [422] * 100, (False, "status 422")),
        ([422, 201, 422, 422], (True, "status 201")),
        ([500, 303], (True, "status 303")),
    ],
)
def test_the_most_common_status_is_reported_until_a_success(monkeypatch, statuses, expected):
    reports = []
    listeners = [lambda _labels, *report: reports.append(report)]
    monkeypatch.setattr(operation_reports, "success_listeners", listeners)
    handlers = Handlers({"POST /x": ["201"]}, {})
    for status in statuses:
        handlers.observe("POST /x", Request("POST", "/x"), Reply(status, [], b""))
    assert reports[-1] == expected
    assert len(reports) < 10


APPLICATION = """
import json

ANY = {"description": "a bill", "content": {"application/json": {"schema": {"type": "integer"}}}}
PATHS = {"/bill": {method: {"responses": {"default": ANY}} for method in ("get", "delete")}}
DOCUMENT = {"openapi": "3.0.3", "info": {"title": "bills", "version": "1"}, "paths": PATHS}

def app(environ, start_response):
    status = "200 OK" if environ["PATH_INFO"] == "/openapi.json" else "303 See Other"
    start_response(status, [("Content-Type", "application/json"), ("Location", "/login")])
    return [json.dumps(DOCUMENT).encode()]
"""
SETTINGS = '[tool.fuzzfarm.servers.bills]\napp = "web:app"\nexclude = ["DELETE /bill"]\n'


@pytest.mark.integration
def test_an_api_that_only_redirects_to_its_login_is_not_tested(tmp_path):
    if os.environ.get(requirements.EVERYTHING) != "all":
        pytest.importorskip("schemathesis")
    farm = repository(tmp_path, {"web.py": APPLICATION, "pyproject.toml": SETTINGS})
    done, operations = with_evidence(farm, Owed.OPERATION, "run", *BRIEFLY, "20")
    assert done.code == 3, done.stdout + done.stderr
    assert "GET /bill was only redirected with status 303 to /login" in done.stdout + done.stderr
    assert operations["DELETE /bill"] == "excluded by the settings"


@pytest.mark.integration
def test_the_summary_names_an_operation_that_never_succeeded(tmp_path):
    if os.environ.get(requirements.EVERYTHING) != "all":
        pytest.importorskip("schemathesis")
    application = APPLICATION.replace("303 See Other", "409 Conflict").replace("integer", "object")
    farm = repository(tmp_path, {"web.py": application, "pyproject.toml": SETTINGS})
    done = farm.fuzz("run", *BRIEFLY, "20")
    assert done.code == 0, done.stdout + done.stderr
    assert "never succeeded (mostly status 409): GET /bill\n" in done.stdout


@pytest.mark.integration
def test_an_operation_with_an_unusable_schema_is_named_with_that_cause(tmp_path):
    if os.environ.get(requirements.EVERYTHING) != "all":
        pytest.importorskip("schemathesis")
    parameter = {"name": "n", "in": "path", "required": True, "schema": {"type": "int"}}
    broken = {"get": {"parameters": [parameter], "responses": {"200": {"description": "a page"}}}}
    application = APPLICATION.replace('== "/openapi.json"', 'in ("/openapi.json", "/bill")')
    application = application.replace("303 See Other", "404 Not Found").replace("integer", "object")
    application += f'PATHS["/pages/{{n}}"] = {broken!r}\n'
    farm = repository(tmp_path, {"web.py": application, "pyproject.toml": SETTINGS})
    done = farm.fuzz("run", *BRIEFLY, "200")
    assert "not tested: GET /pages/{n}: no request can be generated (Invalid " in done.stdout, done
    assert "the schema of GET /pages/{n}" in done.stdout
