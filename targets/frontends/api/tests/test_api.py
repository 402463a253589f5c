"""The target api against real HTTP servers on loopback."""

from __future__ import annotations

import contextlib
import dataclasses
import http.server
import json
import os
import re
import shutil
import subprocess
import sys
import threading

import pytest

from fuzzfarm.harness.tests.farm import Farm, named
from fuzzfarm.harness.workers import servers
from fuzzfarm.targets.discovery import registry, requirements
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.api import reference, steps, transport
from fuzzfarm.targets.frontends.api.steps import Step
from fuzzfarm.targets.frontends.pytest import starting
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import faults, remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

if os.environ.get(requirements.EVERYTHING) != "all":
    pytest.importorskip("schemathesis")

from fuzzfarm.targets.frontends.api import sending, subjects

JSON = {"Content-Type": "application/json"}
LIST = Step("GET /notes")
READ = Step("GET /notes/{id}", links={"path.id": "$response.body#/id"})


class Canned(http.server.BaseHTTPRequestHandler):
    """A handler that records each request, and answers with the server's `reply`."""

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append((self.command, self.path, dict(self.headers), body))
        if self.server.reply is None:
            self.rfile.read()  # until the client gives up
            return
        status, headers, value = self.server.reply
        self.send_response_only(status)
        for name, text in headers.items():
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    do_GET = do_POST = do_DELETE = answer


@contextlib.contextmanager
def serving():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Canned) as server:
        server.seen, server.reply = [], (200, JSON, [])
        server.address = f"127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield server
        finally:
            server.shutdown()


@pytest.fixture
def server():
    with serving() as server:
        yield server


@pytest.fixture
def opened(server, tmp_path):
    def open_api(document=reference.DOCUMENT, **settings):
        text = document if isinstance(document, str) else json.dumps(document)
        (tmp_path / "doc").write_text(text)
        entry = ServerSettings("mine", "api", server.address, str(tmp_path), schema="doc")
        return subjects.Api(dataclasses.replace(entry, **settings))

    return open_api


def send(api, *written):
    sending.check(steps.write(written), api)


def violation(api, *written):
    with pytest.raises(Violation) as caught:
        send(api, *written)
    return caught.value


def create(body):
    return Step("POST /notes", headers=JSON, body=body)


@pytest.mark.parametrize(
    ("fault", "written", "key"),
    [
        ("negative-limit", [Step("GET /notes", query="limit=-1")], "GET /notes: 5xx"),
        ("null-text", [create('{"text": ""}'), READ], "properties/text/type"),
    ],
)
def test_an_injected_bug_is_a_violation(fault, written, key):
    with faults.planted(fault), contextlib.closing(subjects.reference()) as api:
        assert violation(api, *written).oracle.endswith(key)


def test_a_death_shows_the_request_and_the_next_input_gets_a_new_server():
    with faults.planted("exit-on-array"), contextlib.closing(subjects.reference()) as api:
        failure = violation(api, create("[]"))
        assert isinstance(failure, ServerFailure)
        assert "--data-raw '[]'" in servers.failure_of(failure).text
        send(api, create('{"text": ""}'), READ)
        assert api.statuses == {201: 1, 200: 1}


def test_each_broken_place_has_one_key_without_values(server, opened):
    api, keys = opened(), set()
    for value in (1, None):
        server.reply = (200, JSON, [{"id": 1, "text": "a"}] * (value or 3) + [{"text": value}])
        keys |= {violation(api, Step("GET /notes", report=it)).oracle for it in range(4)}
    assert sorted(key.rpartition("/")[2] for key in keys) == ["required", "type"]


def test_a_success_with_another_content_type_is_a_violation(server, opened):
    server.reply = (200, {"Content-Type": "text/html"}, "page")
    assert "UndefinedContentType" in violation(opened(), LIST).oracle


def test_an_operation_that_times_out_is_reported_once(server, opened, monkeypatch):
    monkeypatch.setattr(transport, "WAIT_S", 0.2)
    server.reply, api = None, opened()
    assert violation(api, LIST).oracle == "GET /notes: timeout"
    send(api, LIST)
    assert "timed out" in api.untested


def test_requests_go_only_to_the_address_of_the_entry(server, opened, monkeypatch):
    with serving() as other:
        url = f"http://{other.address}"
        monkeypatch.setenv("http_proxy", url)
        monkeypatch.delenv("no_proxy", raising=False)
        server.reply = (307, {"Location": url}, None)
        send(opened({**reference.DOCUMENT, "servers": [{"url": f"{url}/v1/"}]}), LIST)
        with pytest.raises(FarmError, match="never fetched"):
            opened({"$ref": f"{url}/item.json"}, operation="POST /items")
        assert ([it[1] for it in server.seen], other.seen) == (["/v1/notes"], [])


@pytest.mark.parametrize("value", ["", "..", "%2e", "a%2Fb", "all"])
def test_no_input_reaches_an_excluded_operation(server, opened, value):
    paths = {**reference.DOCUMENT["paths"], "/notes/all": {"delete": {"responses": {}}}}
    api = opened({**reference.DOCUMENT, "paths": paths}, exclude=("/notes/all", "post *"))
    send(api, Step("DELETE /notes/{id}", {"id": value}))
    send(api, create("{}"))
    assert server.seen == []


@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
@pytest.mark.parametrize("body", ["it's 100%", "@é\\\n", "-\0%s\udcff"])
@pytest.mark.parametrize(
    "login",
    [
        ({}, "Authorization", "Bearer dummy-4711"),
        ({"user": "me"}, "Authorization", "Basic bWU6ZHVtbXktNDcxMQ=="),
        ({"headers": {"X-Key": "k {password}"}}, "X-Key", "k dummy-4711"),
    ],
)
def test_the_curl_line_repeats_the_request_without_showing_the_secret(
    server, opened, monkeypatch, body, login
):
    settings, header, value = login
    monkeypatch.setenv("NOTES_KEY", "dummy-4711")
    monkeypatch.setenv("no_proxy", "*")
    server.reply = (500, JSON, None)
    api = opened(password="NOTES_KEY", base_path="v2/", **settings)
    shown = violation(api, dataclasses.replace(create(body), query="a=[1] 2")).__notes__[-1]
    assert "4711" not in shown.replace(f":{server.server_port}/", "/")  # the port may be 44711
    line = shown.splitlines()[0].removeprefix("Request:")
    subprocess.run(["bash", "-c", line], check=True, capture_output=True, timeout=60)
    sent = ("POST", "/v2/notes?a=%5B1%5D%202", value, create(body).content)
    assert [(*it[:2], it[2][header], it[3]) for it in server.seen] == [sent, sent]


@pytest.mark.parametrize(
    ("statuses", "reason"),
    [
        ([401], "password"),
        ([400, 404] * 10, "base_path"),
        ([200, 429], "limit"),
        ([200, 404] * 10, ""),
    ],
)
def test_a_server_that_turns_requests_away_is_untested(server, opened, statuses, reason):
    api, before = opened(), sum(remarks.untested_counts().values())
    for status in statuses:
        server.reply = (status, JSON, [])
        send(api, LIST)
    assert reason in api.untested
    assert sum(remarks.untested_counts().values()) - before == bool(reason)


def test_the_error_page_of_a_rejected_login_is_no_violation(server, opened):
    page = {"description": "", "content": {"application/json": {"schema": {"type": "object"}}}}
    paths = {"/notes": {"get": {"responses": {"default": page}}}}
    api = opened({**reference.DOCUMENT, "paths": paths})
    server.reply = (400, JSON, "no")
    assert violation(api, LIST).oracle.endswith("type")
    server.reply = (401, JSON, "no")
    send(api, LIST)


def test_a_json_schema_may_refer_to_other_files(server, opened, tmp_path):
    (tmp_path / "parts").mkdir()
    (tmp_path / "parts/reply.yaml").write_text("items: {$ref: 'id.yaml#/$defs/id'}")
    (tmp_path / "parts/id.yaml").write_text("$defs: {id: {type: integer}}")
    api = opened({"type": "object"}, operation="POST /in", response_schema="parts/reply.yaml")
    server.reply = (201, JSON, [1])
    send(api, Step("POST /in"))
    server.reply = (201, JSON, ["1"])
    assert violation(api, Step("POST /in")).oracle.endswith("type")


@pytest.mark.parametrize(
    ("document", "settings", "message"),
    [
        ("", {}, "is empty"),
        ("[1]", {}, "not a JSON or YAML object"),
        ('{"a": [', {}, "neither JSON nor YAML"),
        ("&a {openapi: 3.0.0, b: *a}", {}, "nested too deeply"),
        ({"type": "object"}, {}, 'operation = "POST /items"'),
        ({"openapi": "9.0.0"}, {}, "malformed"),
        ({"openapi": 3}, {}, "malformed"),
        ({"openapi": "3.1.0", "paths": {}}, {}, "no operation to test"),
        ({"swagger": "2.0", "paths": []}, {}, "malformed|no operation to test"),
        (reference.DOCUMENT, {"exclude": ("/nots",)}, "no operation that matches"),
        (reference.DOCUMENT, {"exclude": ("*",)}, "no operation to test"),
        (reference.DOCUMENT, {"schema": "absent.json"}, "cannot be read"),
    ],
)
def test_a_document_that_cannot_be_used_gets_one_line(opened, document, settings, message):
    with pytest.raises(FarmError, match=message) as caught:
        opened(document, **settings)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    "data",
    [b"\xff", b"[]", b"{}", b'{"operation": 1}', b'{"operation": "GET /notes", "path": {"a": 1}}'],
)
def test_a_malformed_input_has_no_requests(data):
    assert steps.read(data) == []


def entry(folder, *lines):
    text = "\n".join(["[tool.fuzzfarm.servers.mine]", 'target = "api"', *lines])
    (folder / "pyproject.toml").write_text(text)


def test_an_entry_is_checked_before_the_run(server, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    entry(tmp_path, f'address = "{server.address}"')
    with pytest.raises(FarmError, match="`schema` must be"):
        select(["api@mine"], registry.discover())
    entry(tmp_path, f'address = "{server.address}"', 'schema = "/doc"')
    assert "delete" in select(["api@mine"], registry.discover())[0].subject.changes
    monkeypatch.setattr(requirements, "installed", lambda _: None)
    with pytest.raises(MissingError, match=r"install .*\[api\]"):
        select(["api@mine"], registry.discover())


def test_a_target_of_the_project_replaces_the_built_in_one(tmp_path):
    farm = Farm(tmp_path / "home", tmp_path)
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["own.api"]\n')
    (tmp_path / "own/api").mkdir(parents=True)
    (tmp_path / "own/__init__.py").touch()
    source = '"""My own one."""\nfrom fuzzfarm.targets.canary import TARGET\n'
    (tmp_path / "own/api/__init__.py").write_text(source)
    done = farm.fuzz("list", "api")
    assert (done.code, "sing" in done.stdout, "requests" in done.stdout) == (0, True, False)


def test_the_plugin_is_off_unless_the_project_asks_for_it(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pyproject.toml").touch()
    assert starting.unwanted_plugins() == ("-p", "no:schemathesis")
    (tmp_path / "requirements-dev.txt").write_text("Schemathesis\n")
    assert starting.unwanted_plugins() == ()


@pytest.mark.integration
@pytest.mark.core
def test_a_run_does_not_pass_if_the_login_is_rejected(server, tmp_path):
    server.reply = (401, JSON, None)
    (tmp_path / "doc").write_text(json.dumps(reference.DOCUMENT))
    entry(tmp_path, f'address = "{server.address}"', 'schema = "doc"')
    done = Farm(tmp_path / "home", tmp_path).fuzz("run", "api@mine", "--executions", "200")
    assert (done.code, "status 401" in done.stdout + done.stderr) == (3, True)


@pytest.mark.nightly
@pytest.mark.parametrize("fault", ["negative-limit", "null-text", "exit-on-array"])
def test_a_bug_is_found_once_and_is_fixed_after_a_restart_without_it(tmp_path, fault):
    farm = Farm(tmp_path / "home", tmp_path)

    def configure(name):
        command = [sys.executable, "-I", reference.__file__, "{port}", f"fault={name}"]
        entry(tmp_path, f"command = {json.dumps(command)}", 'schema = "/openapi.json"')

    configure(fault)
    done = farm.fuzz("run", "api@mine", "--executions", "1000", "--jobs", "1")
    (crash,) = named(done)
    assert re.search(r"Request: +curl", farm.fuzz("replay", crash).stdout)
    configure("")
    assert farm.fuzz("replay", crash).code == 0
