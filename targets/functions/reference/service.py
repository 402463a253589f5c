"""Assembles the reference runtime and routes requests to its endpoints."""

from __future__ import annotations

import dataclasses
import json
import math
import pathlib
import uuid
from collections.abc import Mapping
from typing import Any

import jwt

from fuzzfarm.targets.functions.reference import model
from fuzzfarm.targets.functions.reference.database import Database
from fuzzfarm.targets.functions.reference.invoker import Invoker, Surroundings
from fuzzfarm.targets.functions.reference.model import Caller, Failure, Function, Json, require
from fuzzfarm.targets.functions.reference.registry import Registry
from fuzzfarm.targets.functions.reference.schedule import Schedules
from fuzzfarm.targets.functions.reference.triggers import Triggers
from fuzzfarm.targets.functions.tokens import signing_key
from fuzzfarm.targets.toolkit import faults


class Service:
    """A runtime that keeps its state in a folder. `key` verifies the tokens of its users."""

    def __init__(self, folder: pathlib.Path, key: str, around: Surroundings) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._key = key
        self._around = around
        self.registry = Registry(folder / "functions.sqlite")
        self.triggers = Triggers(around, self.registry, self._call)
        self.database = Database(folder / "rows.sqlite", self.triggers.committed)
        self.invoker = Invoker(around, self.registry, self.database)
        self.schedules = Schedules(
            folder / "jobs", around.clock, self.registry, self.triggers.queue
        )
        for function in () if faults.on("restart-forgets-secrets") else self.registry.all():
            self.invoker.redactor.learn(function.config["environment"])

    def close(self) -> None:
        """Finish the queued calls and close the files."""
        try:
            self.triggers.close()
        finally:
            self.database.close()
            self.registry.close()

    def handle(
        self, method: str, path: str, headers: Mapping[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Handle a request, and return the status and body. Header names must be in lower case."""
        try:
            caller = self.caller(headers, is_call="/invoke/" in path)
            match method, path.partition("?")[0].split("/")[1:]:
                case "POST", ["functions", "v1", "invoke", name]:
                    shown = {key: it for key, it in headers.items() if key != "authorization"}
                    event = {"method": method, "path": path, "headers": shown, "body": _read(body)}
                    return 200, self._invoke(name, event, caller)
                case _, ["functions", "v1", *rest]:
                    status = 401 if caller.user_id is None else 403
                    require(caller.is_service, "this needs the service role", status)
                    status, answer = self._manage(method, rest, body)
                    return status, b"" if answer is None else json.dumps(answer).encode()
            raise Failure(404, "the endpoints are below /functions/v1/")
        except Failure as failure:
            return failure.status, json.dumps({"error": str(failure)}).encode()

    def caller(self, headers: Mapping[str, str], *, is_call: bool = False) -> Caller:
        """Return the caller that the request's token identifies. Raise Failure if it is invalid."""
        if "authorization" not in headers:
            return Caller()
        token = headers["authorization"].partition(" ")[2]
        options: Any = {"verify_signature": not faults.on("tokens-unchecked")}
        options |= {"verify_exp": False, "verify_nbf": False}  # PyJWT knows only the real clock
        try:
            claims = jwt.decode(token, signing_key(self._key), ["HS256"], options)
        except jwt.InvalidTokenError as error:
            raise Failure(401, f"token: {error}") from None
        if not (is_call and faults.on("calls-skip-times")):
            _require_current(claims, self._around.clock())
        user = None if faults.on("user-lost") else claims.get("sub")
        return Caller(user, claims.get("role") == "service_role")

    def _call(self, function: Function, event: Json, caller: Caller) -> bytes:
        return self.invoker.invoke(function, event, caller)

    def _invoke(self, name: str, request: Json, caller: Caller) -> bytes:
        function = self.registry.get(name)
        status = 500 if faults.on("disabled-is-500") else 404
        require(function.enabled, f"the function {name} is disabled", status)
        event = {"trigger": "http", "user_id": caller.user_id, "request_id": str(uuid.uuid4())}
        return self._call(function, event | request, caller)

    def _manage(self, method: str, path: list[str], body: bytes) -> tuple[int, object]:
        values = _read(body or b"{}")
        require(isinstance(values, dict), "the body is no JSON object")
        match method, path:
            case "POST", ["deploy"]:
                return 201, self._shown(self._deploy(values))
            case "GET", [name]:
                return 200, self._shown(self.registry.get(name))
            case "GET", [name, "logs"]:
                return 200, self.registry.records(name)
            case "PATCH", [name]:
                return 200, self._shown(self._update(name, values))
            case "DELETE", [name]:
                with self.registry.lock:
                    self.registry.remove(name)
                    self.schedules.follow()
                return 204, None
        raise Failure(404, "there are POST deploy and invoke/NAME, GET NAME/logs, and NAME")

    def _deploy(self, values: Json) -> Function:
        name = model.checked_name(values.pop("name", None))
        now_s = self._around.clock()
        function = model.changed(Function(str(uuid.uuid4()), name, now_s, now_s), values)
        self.registry.require_free(name)  # fail before the expensive compilation
        if not faults.on("invalid-deployed"):
            self._around.sandbox.compiled(function.wasm)
        with self.registry.lock:
            self.registry.require_free("" if faults.on("names-race") else name)
            return self._put(function)

    def _update(self, name: str, values: Json) -> Function:
        self._around.sandbox.compiled(model.changed(self.registry.get(name), values).wasm)
        with self.registry.lock:
            old = self.registry.get(name)
            old.config.update(
                values.get("config", {}) if faults.on("update-reaches-running") else {}
            )
            new = model.changed(old, values)
            return self._put(dataclasses.replace(new, updated=self._around.clock()))

    def _put(self, function: Function) -> Function:
        self.invoker.redactor.learn(function.config["environment"])
        self.registry.put(function)
        self.schedules.follow()
        return function

    def _shown(self, function: Function) -> Json:
        fields = function.described()
        own = function.config["environment"]
        clean = {key: self.invoker.redactor.clean(value, own) for key, value in own.items()}
        fields["config"]["environment"] = own if faults.on("config-unredacted") else clean
        return fields


def _require_current(claims: Json, now_s: float) -> None:
    """Raise Failure (401) unless the time lies within the token's validity period."""
    start = claims.get("nbf", -math.inf)
    end = claims.get("exp", math.inf)
    require(
        all(type(it) in (int, float) for it in (start, end)), "token: a time is not a number", 401
    )
    if faults.on("expiry-zero"):
        end = end or math.inf
    if faults.on("times-in-milliseconds"):
        end /= 1000
    require(now_s < end or faults.on("expiry-unchecked"), "token: it has expired", 401)
    require(now_s >= start or faults.on("start-unchecked"), "token: it is not yet valid", 401)


def _read(body: bytes) -> Any:
    """Parse a request body as JSON. Raise Failure (400) if it is invalid."""
    try:
        return json.loads(body or b"null")
    except (ValueError, RecursionError):
        raise Failure(400, "the body is no JSON") from None
