"""Applications in process, logins, the oracles for access control, and planned sequences."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import Farm, named, pause
from fuzzfarm.targets.discovery import own_code, requirements
from fuzzfarm.targets.frontends.api import gateways, steps, transport
from fuzzfarm.targets.frontends.api.steps import Step
from fuzzfarm.targets.frontends.api.tests import shop
from fuzzfarm.targets.frontends.api.transport import Request
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import input_sequences
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.planners import PlanOutcome
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

if os.environ.get(requirements.EVERYTHING) != "all":
    pytest.importorskip("schemathesis")

from fuzzfarm.targets.frontends.api import sending, subjects
from fuzzfarm.targets.frontends.api.planning.planner import Planner

LOGIN = {
    "request": "POST /login",
    "signup": "POST /signup",
    "json": {"name": "{user}", "password": "{password}"},
    "users": ["alice", "bob"],
}
JSON = {"Content-Type": "application/json"}
PRODUCT = Step("POST /products", headers=JSON, body='{"sku": "a", "label": "b"}', name="p")
ORDER = Step(
    "POST /orders",
    headers=JSON,
    body='{"product_id": 1}',
    links={"body./product_id": "$steps.p.response.body#/id"},
    name="o",
)
OF_ORDER = {"path.id": "$steps.o.response.body#/id"}
FOREIGN = {
    "open": dataclasses.replace(PRODUCT, body='{"sku": "c", "label": "d"}', user="nobody"),
    "foreign-GET": Step("GET /orders/{id}", links=OF_ORDER, user="second"),
    "foreign-DELETE": Step("DELETE /orders/{id}", links=OF_ORDER, user="second"),
    "foreign-list": Step("GET /orders", user="second"),
}


@pytest.fixture
def opened(monkeypatch):
    for name in ("users", "products", "orders"):
        monkeypatch.setattr(shop, name, {})
    monkeypatch.setattr(shop, "events", [])
    monkeypatch.setattr(sys, "path", [*sys.path])
    with contextlib.ExitStack() as stack:

        def open_api(*bugs, kind="wsgi", **settings):
            monkeypatch.setattr(shop, "BUGS", bugs)
            usual = {"app": f"{shop.__name__}:{kind}", "login": LOGIN, "private": ("/orders*",)}
            entry = ServerSettings("shop", "api", **usual | settings)
            return stack.enter_context(contextlib.closing(subjects.Api(entry)))

        yield open_api


def send(api, *written):
    sending.check(steps.write(written), api)
    return [it.reply.status for it in api.history]


@pytest.mark.parametrize("kind", ["wsgi", "asgi"])
def test_values_flow_between_requests_and_an_error_is_the_application_s_own(opened, kind):
    api = opened("dangling", kind=kind)
    deletion = Step("DELETE /products/{id}", links={"path.id": "$steps.p.response.body#/id"})
    with pytest.raises(KeyError) as caught:
        send(api, PRODUCT, ORDER, deletion, Step("GET /orders/{id}", links=OF_ORDER))
    shown = caught.value.__notes__[-1]
    assert caught.traceback[-1].name == "show_order"
    assert (shown.count("Request:  curl"), shown.count("Login:    curl")) == (4, 2)
    assert "$TOKEN_ALICE" in shown
    assert "token-of" not in shown


def test_the_lifespan_runs_and_the_error_of_a_task_is_a_failure(opened):
    api = opened("task", kind="asgi")
    assert shop.events == []
    with pytest.raises(LookupError, match="audit log"):
        send(api, PRODUCT)
    api.close()
    assert shop.events == ["lifespan.startup", "lifespan.shutdown"]


def test_a_stop_during_a_request_waits_for_it_and_runs_the_shutdown(opened, monkeypatch):
    api, answer = opened(kind="asgi"), shop.answer

    def stopped(*request):
        api.wind_down(lambda: shop.events.append("exit"))
        shop.events.append("request")
        return answer(*request)

    monkeypatch.setattr(shop, "answer", stopped)
    api.send(Request("GET", "/openapi.json"))
    assert shop.events == ["lifespan.startup", "request", "lifespan.shutdown", "exit"]


def test_a_pause_of_the_worker_is_no_timeout(monkeypatch):
    async def application(scope, _receive, send):
        await asyncio.sleep(0)
        if scope["path"] == "/paused":
            pause(0.2)  # the event loop stands still, as it does in a stopped process
        for _ in range(4):
            await asyncio.sleep(0 if scope["path"] == "/paused" else 100)
        await send({"type": "http.response.start", "status": 204})

    monkeypatch.setattr(transport, "WAIT_S", 0.1)
    monkeypatch.setattr(transport, "SLICE_S", 0.01)
    with contextlib.closing(gateways.Asgi(application, "test")) as gateway:
        assert gateway.call(Request("GET", "/paused")).status == 204
        with pytest.raises(transport.LateError):
            gateway.call(Request("GET", "/endless"))


LOGGED = """
import pathlib, shop
async def asgi(scope, receive, send):
    await shop.asgi(scope, receive, send) if scope["type"] == "http" else await live(receive, send)
async def live(receive, send):
    for _ in range(2):
        event = (await receive())["type"]
        with pathlib.Path(__file__).with_name("events.txt").open("a") as log:
            print(event, file=log)
        await send({"type": f"{event}.complete"})
"""


@pytest.mark.nightly
@pytest.mark.parametrize("budget", [("--executions", "300"), ("--seconds", "10")])
def test_each_process_that_starts_the_application_shuts_it_down(tmp_path, budget):
    shutil.copy(shop.__file__, tmp_path)
    (tmp_path / "logged.py").write_text(LOGGED)
    (tmp_path / "events.txt").touch()
    (tmp_path / "pyproject.toml").write_text(
        '[tool.fuzzfarm.sandbox]\nwrite = ["events.txt"]\n'
        '[tool.fuzzfarm.servers.shop]\napp = "logged:asgi"\n'
        'environment = { SHOP_BUGS = "task" }\nlogin = { function = "shop:log_in" }\n'
    )
    farm = Farm(tmp_path / "home", tmp_path)
    assert farm.fuzz("run", "api@shop", *budget, "--jobs", "1").code == 1
    logged = (tmp_path / "events.txt").read_text().split()
    assert logged.count("lifespan.shutdown") == logged.count("lifespan.startup") >= 2


def test_the_exception_behind_a_framework_s_error_page_is_raised(opened, monkeypatch):
    flask = pytest.importorskip("flask")
    application = flask.Flask("shop")
    application.add_url_rule("/openapi.json", "document", lambda: shop.DOCUMENT)
    application.add_url_rule("/orders", "orders", lambda: shop.show_order({}))
    monkeypatch.setattr(shop, "flask", application, raising=False)
    api = opened("dangling", kind="flask", login={}, private=())
    with pytest.raises(Exception, match="product_id"):
        send(api, Step("GET /orders"))


@pytest.mark.parametrize("bug", FOREIGN)
def test_only_a_real_breach_of_access_control_is_reported(opened, bug):
    assert len(send(opened(), PRODUCT, ORDER, FOREIGN[bug])) == 3
    shop.products.clear()
    with pytest.raises(Violation) as caught:
        send(opened(bug), PRODUCT, ORDER, FOREIGN[bug])
    assert caught.value.oracle.startswith(f"{FOREIGN[bug].operation}: unauthorized")


def test_a_function_can_log_in(opened):
    api = opened(login={"function": f"{shop.__name__}:log_in"}, private=())
    assert send(api, PRODUCT, ORDER) == [201, 201]


def test_the_signup_may_have_its_own_body(opened):
    bodies = {"json": {"name": "{user}", "password": "same"}}
    bodies["signup_json"] = {"name": "{user}", "password": "other"}
    with pytest.raises(FarmError, match="gets status 401"):
        send(opened(login=LOGIN | bodies), PRODUCT)
    assert shop.users["alice"] == "other"


def test_a_user_whose_password_has_changed_is_replaced(opened):
    api = opened()
    send(api, PRODUCT)
    shop.users["alice"] = "another"
    api.sessions.current.clear()
    assert send(api, Step("GET /orders")) == [200]


@pytest.mark.parametrize("status", [403, 404])
def test_a_deleted_user_is_replaced_whichever_status_shows_that(opened, monkeypatch, status):
    api, answer = opened(), shop.answer

    def without_401(*request):
        usual, body = answer(*request)
        return status if usual == 401 else usual, body

    monkeypatch.setattr(shop, "answer", without_401)
    for _ in range(3):
        assert send(api, Step("GET /orders")) == [200]
        assert api.requests == 1
        shop.users.clear()


def test_a_usual_rejection_costs_one_login_and_keeps_the_user(opened):
    api, of_no_product = opened(), dataclasses.replace(ORDER, links={})
    send(api, PRODUCT)
    shop.users["alice"] = "another"
    assert send(api, of_no_product, of_no_product) == [404, 404]
    assert [*shop.users] == ["alice", "alice1"]
    assert api.sessions.of("").token == "token-of-alice"


@pytest.mark.parametrize(
    ("login", "message"),
    [
        ({"users": ["alice"]}, "needs two users"),
        ({"function": "a:b"}, "either request"),
        ({"request": "/login"}, "a method and a path"),
        ({"signup": ""}, "has no password"),
        ({"token": "jwt"}, "returns no token"),
        ({"signup": "POST /nothing"}, "gets status 401"),
    ],
)
def test_a_login_that_cannot_work_gets_one_line(opened, login, message):
    with pytest.raises(FarmError, match=message):
        send(opened(login=LOGIN | login), PRODUCT)


def test_a_failure_that_only_a_trial_has_met_is_repeated_as_an_ordinary_input(opened):
    api = opened()
    planner, failing, ordinary = Planner(api, random.Random(1)), None, []
    for _ in range(12):
        data, is_trial, _ = planner.propose()
        sending.check(data, api)
        operations = [step.operation for step in steps.read(data)]
        fails = is_trial and failing is None
        if fails:
            failing = operations
        elif failing and not is_trial:
            ordinary.append(operations)
        planner.observe(PlanOutcome(data, False, "rare" if fails else None))
    assert ordinary[1] == failing  # the stage of the trial ends first


@pytest.mark.integration
def test_the_planner_reaches_and_shrinks_failures_that_need_earlier_requests(opened):
    api = opened("duplicate", "dangling", "foreign-DELETE")
    planner, seen, smallest = Planner(api, random.Random(1)), set(), {}
    for _ in range(1500):
        data, _, is_shrunk = planner.propose()
        failure = None
        try:
            sending.check(data, api)
        except (Violation, ValueError, KeyError) as error:
            failure = type(error).__name__
        if is_shrunk and failure:
            smallest.setdefault(failure, [it.operation for it in steps.read(data)])
        if len(smallest) == 3:
            break
        writes = tuple(it.step.operation for it in api.history if it.is_success)[-2:]
        planner.observe(PlanOutcome(data, writes not in seen and not failure, failure))
        seen.add(writes)
    creation = ["POST /products", "POST /orders"]
    assert smallest == {
        "ValueError": ["POST /products"] * 2,
        "KeyError": [*creation, "DELETE /products/{id}", "GET /orders/{id}"],
        "Violation": [*creation, "DELETE /orders/{id}"],
    }


@pytest.mark.parametrize(
    ("source", "is_application"),
    [
        ("from fastapi import FastAPI\napp = FastAPI()", True),
        ("import flask\ndef make(): ...\napp = make()", True),
        ("async def app(scope, receive, send): ...", True),
        ("import flask, typer\napp = typer.Typer()", False),
        ("def app(text): ...", False),
    ],
)
def test_an_application_is_recognized_by_its_source(tmp_path, monkeypatch, source, is_application):
    monkeypatch.chdir(tmp_path)
    name = f"web{abs(hash(source))}"
    (tmp_path / f"{name}.py").write_text(source)
    assert (own_code.selections_of(f"{name}:app") == (f"api@app://{name}:app",)) == is_application


@pytest.mark.nightly
@pytest.mark.parametrize("start", ['app = "shop:asgi"', "gunicorn"])
def test_a_run_finds_each_bug_and_each_replays_and_exports(tmp_path, start):
    shutil.copy(shop.__file__, tmp_path)
    command = json.dumps([sys.executable, "-m", "gunicorn", "-b127.0.0.1:{port}", "shop:wsgi"])
    served = f'target = "api"\nschema = "/openapi.json"\ncommand = {command}'
    (tmp_path / "pyproject.toml").write_text(
        f"[tool.fuzzfarm.servers.shop]\n{served if start == 'gunicorn' else start}\n"
        'environment = { SHOP_BUGS = "duplicate dangling magic open foreign-GET" }\n'
        'private = ["/orders*"]\nlogin = { function = "shop:log_in", users = ["al", "bo"] }\n'
    )
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("run", "api@shop", "--executions", "1500", "--jobs", "1")
    assert "unguided" not in done.stdout
    titles = " ".join(it["title"] for it in farm.crashes.values())
    for word in ("ValueError", "KeyError", "ArithmeticError", "credentials", "can read"):
        assert word in titles
    assert {it["state"] for it in farm.crashes.values()} == {"confirmed"}
    assert len(farm.crashes) == 5
    for crash in named(done):
        assert re.search(r"Request: +curl", farm.fuzz("replay", crash).stdout)
        path = pathlib.Path(tmp_path, "test_crash.py")
        path.write_text(farm.triage("export", crash, "--format", "pytest").stdout)
        test = [sys.executable, "-m", "pytest", "-q", path.name]
        result = subprocess.run(test, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert "1 failed" in result.stdout
        assert "curl" in result.stdout


FILLING = """
import json

ANY = {"responses": {"200": {"description": "fine"}}}
PATHS = {"/rows": {"get": ANY, "post": ANY}}
DOCUMENT = {"openapi": "3.0.3", "info": {"title": "rows", "version": "1"}, "paths": PATHS}
rows = []

def app(environ, start_response):
    if environ["REQUEST_METHOD"] == "POST":
        rows.append(1)
    elif len(rows) > 33:  # more requests than one input can have
        raise OverflowError
    start_response("200 OK", [])
    return [json.dumps(DOCUMENT).encode()]
"""


@pytest.mark.nightly
def test_a_crash_that_needs_earlier_inputs_is_confirmed_with_their_writes(tmp_path):
    (tmp_path / "rows.py").write_text(FILLING)
    farm = Farm(tmp_path / "home", tmp_path)
    assert farm.fuzz("run", "rows:app", "--executions", "120", "--jobs", "1").code == 1
    assert [found["state"] for found in farm.said("CrashFound")] == ["confirmed"]
    file = next(farm.home.glob("runs/*/jobs/*/*/*.writes"))
    writes = input_sequences.split(file.read_bytes())
    assert all(b"POST /rows" in data for data in writes)
    assert len(writes) < len(input_sequences.split(file.with_suffix(".recent").read_bytes()))
