"""Invalid requests, which a runtime must reject without changing its state."""

from __future__ import annotations

import dataclasses
import time
from typing import Final

from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.functions.machine.model import Json
from fuzzfarm.targets.functions.runtime import Response, Runtime, encoded
from fuzzfarm.targets.functions.tokens import SERVICE, timed_token, token

FIELDS: Final[dict[str, list[Json]]] = {
    "module": [{"wasm": it} for it in ("", "AGFzbQ==", "not base64!", 7)],
    "trigger": [
        {"trigger": it}
        for it in ("http", {"type": "x"}, {"type": "database", "table": "t", "operation": "SELECT"})
    ],
    "schedule": [
        {"trigger": {"type": "schedule", "cron": it}}
        for it in ("", "60 * * * *", "* * * * * *", "0 0 30 2 *", "mon * * * *", ", * * * *")
    ],
    "limit": [
        *({"config": {"timeout_s": it}} for it in (0, 301, "5")),
        *({"config": {"memory_mb": it}} for it in (15, 513)),
    ],
    "environment": [{"config": {"environment": it}} for it in (["A"], {"A": 1})],
}
KINDS: Final = (*FIELDS, "name", "body", "rights")
LEEWAY_S: Final = 900
"""The distance of a token's times from now. Libraries allow up to five minutes for clock skew."""
YEAR_S: Final = 365 * 86400


def require_refused(runtime: Runtime, kind: str, there: str | None) -> None:
    """Send each invalid request of a kind, and raise a violation unless it is rejected.

    `there` names an existing function, if any, against which invalid updates are sent too.
    """
    what, new = f"machine: a bad {kind}", runtime.named("extra")
    good = {"name": new, "wasm": encoded(guest("hello")), "trigger": {"type": "http"}}
    for fields in FIELDS.get(kind, ()):
        runtime.ask("POST", "deploy", good | fields).expect(400, what)
        if there:
            runtime.ask("PATCH", there, {"enabled": False, **fields}).expect(400, what)
    if kind == "name":
        for name in ("", None, f"1{new}", f"{new}A", f"{new}\n", f"{new}/x", new.ljust(65, "x")):
            runtime.ask("POST", "deploy", good | {"name": name}).expect(400, what)
    if kind == "body":
        for body in (b"{", b"[]", b"\xff", b"[" * 100_000):
            runtime.ask("POST", "deploy", body).expect(400, what)
    if kind == "rights":
        _require_rights(runtime, there or new)
        _require_token_times(runtime, there or new, exists=there is not None)
    runtime.ask("GET", new).expect(
        404, "machine: fetching a rejected function", key="machine: a function that was refused"
    )
    runtime.ask("POST", f"{new}/x/y").expect(404, "machine: an unknown endpoint")


def _require_rights(runtime: Runtime, name: str) -> None:
    forged = token(SERVICE, "another key" * 3)
    for method, path in (
        ("GET", f"{name}/logs"),
        ("PATCH", name),
        ("DELETE", name),
        ("POST", "deploy"),
    ):
        runtime.ask(method, path, {}, None).expect(
            401,
            "machine: managing functions without a token",
            key="machine: nobody manages functions",
        )
        runtime.ask(method, path, {}, "alice").expect(
            403, "machine: managing functions as a user", key="machine: a user manages functions"
        )
        runtime.ask(method, path, {}, f"{SERVICE}, signed with another key", forged).expect(
            401, "machine: a forged token", key="machine: a token with another signature"
        )


def _require_token_times(runtime: Runtime, name: str, *, exists: bool) -> None:
    """Check that a token counts within its validity period, and neither before nor after it."""
    now_s = int(time.time()) if runtime.now_s is None else runtime.now_s
    before, after = now_s - LEEWAY_S, now_s + LEEWAY_S

    def ask(method: str, path: str, user: str, times: dict[str, int]) -> Response:
        sender = f"{user}, with the claims {times} at time {now_s}"
        response = runtime.ask(method, path, {}, sender, timed_token(user, runtime.key, **times))
        return dataclasses.replace(response, request=f"{response.request} as {sender}")

    ask("GET", name, SERVICE, {"nbf": before, "exp": after}).expect(
        200 if exists else 404, "machine: a token within its validity period"
    )
    for what, times in (
        ("an expired token", {"exp": before}),
        ("an expired token", {"nbf": now_s - 2 * YEAR_S, "exp": now_s - YEAR_S}),
        ("an expired token", {"exp": 0}),
        ("a token that is not yet valid", {"nbf": after}),
        ("a token that is not yet valid", {"nbf": now_s + YEAR_S, "exp": now_s + 2 * YEAR_S}),
    ):
        ask("GET", name, SERVICE, times).expect(401, f"machine: managing functions with {what}")
        # A runtime may look the function up first, so the call goes to one that always exists.
        ask("POST", f"invoke/{runtime.named('sql')}", "alice", times).expect(
            401, f"machine: calling a function with {what}"
        )
