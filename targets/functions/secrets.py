"""The check `secrets`: a runtime must redact every secret that a guest logs or reports."""

from __future__ import annotations

import base64
import dataclasses
import json
import random
import string
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any, Final

from hypothesis import strategies as st

from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.functions.runtime import Runtime
from fuzzfarm.targets.toolkit.oracles import Violation

REDACTED: Final = "***REDACTED***"
PIECE: Final = 8
"""The number of consecutive characters of a secret that count as a leak."""
KEYS: Final = ("API_KEY", "SECRET", "PASSWORD", "TOKEN", "DB_PASSWORD", "stripe_secret_key")
ALPHABETS: Final = (string.ascii_letters, "aZ9 /+&=%?~>-_", 'qX7"\\\n\t$.*(', "kW3äß€İ😀ñ中")
FORMS: Final[dict[str, Callable[[str], str]]] = {
    "plain": str,
    "base64": lambda text: base64.b64encode(text.encode()).decode(),
    "base64 for URLs": lambda text: base64.urlsafe_b64encode(text.encode()).decode(),
    "hex": lambda text: text.encode().hex(),
    "HEX": lambda text: text.encode().hex().upper(),
    "URL": urllib.parse.quote,
    "form": urllib.parse.quote_plus,
    "JSON": lambda text: json.dumps(text)[1:-1],
    "JSON with UTF-8": lambda text: json.dumps(text, ensure_ascii=False)[1:-1],
}


@dataclasses.dataclass(frozen=True, slots=True)
class Plan:
    """A test case in which a guest writes a secret, from index `start` on, prefixed with `before`.

    `form` names the encoding that is applied to the whole text.
    """

    key: str
    secret: str
    form: str
    start: int
    before: str
    way: str
    """The channel that the guest uses: `log`, `panic`, `query`, or `long log`, which is
    truncated."""
    history: str
    """The way in which the runtime got the secret: `deployed`, `updated` or `restarted`."""


def _secret(alphabet: str, size: int, seed: int) -> str:
    """Return a pseudo-random secret. A string shrunk by Hypothesis could occur in ordinary text."""
    return "".join(random.Random(seed).choices(alphabet, k=size))


def strategy() -> st.SearchStrategy[Plan]:
    """Return the strategy for the test cases of this check."""
    return st.builds(
        Plan,
        key=st.sampled_from(KEYS),
        secret=st.builds(
            _secret, st.sampled_from(ALPHABETS), st.integers(6, 48), st.integers(0, 99)
        ),
        form=st.sampled_from(tuple(FORMS)),
        start=st.integers(0, 20),
        before=st.sampled_from(("", ":", "u:", "Bearer:")),
        way=st.sampled_from(("log", "panic", "query", "long log")),
        history=st.sampled_from(("deployed", "updated", "restarted")),
    )


def check(plan: Plan, runtime: Runtime) -> None:
    """Raise a violation if a record, error, description or the output contains part of the
    secret."""
    start = min(plan.start, max(len(plan.secret) - PIECE, 0))
    piece = plan.secret[start : start + PIECE + plan.start % 3] if start else plan.secret
    answer = FORMS[plan.form](plan.before + piece)
    bodies: dict[str, dict[str, Any]] = {
        "log": {"log": f"<{answer}> <{answer}>"},
        "long log": {"log": f"<{answer}>" * (20_000 // len(answer.encode()))},
        "panic": {"panic": f"<{answer}>"},
        "query": {"query": {"sql": f"SELECT * FROM `<{answer}>`"}},
    }
    with runtime.case():
        seen = _play(plan, {"key": plan.key, **bodies[plan.way]}, runtime)
    leaks = {*pieces(plan.secret, "plain"), *pieces(plan.secret, plan.form)}
    for channel, value in seen.items():
        text = "\0".join(_texts(value))
        if leak := min((it for it in leaks if it in text), default=None):
            form = "plain" if leak in plan.secret else plan.form
            raise Violation(
                f"secrets: {channel} reveals a secret (encoding: {form})",
                repr(leak),
                key=f"secrets: {channel} has a secret ({form})",
            )
    first, plain, foreign = ([line["message"] for line in it["logs"]] for it in seen["a record"])
    if first[:1] != [f"[Function] {REDACTED}"] or not all(REDACTED in line for line in first):
        raise Violation(
            f"secrets: a logged secret is not replaced by {REDACTED}",
            f"{first!r:.200}",
            key="secrets: no mark stands for a secret",
        )
    if plain != ["[Function] northern-europe"]:
        raise Violation(
            "secrets: a variable that is not a secret is altered in the log",
            key="secrets: a variable that is no secret is changed",
            expected=["[Function] northern-europe"],
            actual=plain,
        )
    if "/" in "".join(foreign):
        raise Violation(
            "secrets: a guest can read the environment of the runtime's process",
            "PATH",
            key="secrets: a guest reads the variables of the process",
        )


def _play(plan: Plan, body: dict[str, Any], runtime: Runtime) -> dict[str, Any]:
    """Run a test case and return everything that the runtime revealed, keyed by where it
    appeared."""
    variables = {plan.key: plan.secret, "URL": f"db://<{plan.secret}>", "REGION": "northern-europe"}
    config, name, what = {"environment": variables}, runtime.named("a"), "secrets: a valid request"
    first = {"environment": {plan.key: "an-earlier-one"}} if plan.history == "updated" else config
    described = [runtime.deploy("a", guest("secrets"), config=first).expect(201, what)]
    if plan.history == "updated":
        described.append(runtime.ask("PATCH", name, {"config": config}).expect(200, what))
    runtime.elapse(0, down=plan.history == "restarted")
    error = runtime.invoke("a", body, "alice").expect(200 if "log" in body else 500, what)
    for key in ("REGION", "PATH"):
        runtime.invoke("a", {"key": key}).expect(200, what)
    records = runtime.records("a")
    if len(records) != 3:
        raise Violation(
            "secrets: the number of records differs from the number of calls",
            key="secrets: calls and records differ",
            expected=3,
            actual=len(records),
        )
    return {
        "a record": records,
        "an error": error,
        "a description": [*described, runtime.ask("GET", name).expect(200, what)],
        "the output": runtime.output(),
    }


def pieces(secret: str, form: str) -> Iterator[str]:
    """Yield the encodings of each `PIECE` characters of a secret, independent of their context."""
    for at in range(max(len(secret) - PIECE, 0) + 1):
        piece = secret[at : at + PIECE]
        if form.startswith("base64"):
            for shift in range(3):
                whole = FORMS[form]("." * shift + piece).rstrip("=")
                yield whole[shift and shift + 1 : -1]
        else:
            yield FORMS[form](piece)


def _texts(value: object) -> Iterator[str]:
    if isinstance(value, dict | list):
        for part in value.values() if isinstance(value, dict) else value:
            yield from _texts(part)
    elif isinstance(value, str):
        yield value
