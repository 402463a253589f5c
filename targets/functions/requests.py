"""Shows the failure of the user's server as the HTTP requests that concern it."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence

from fuzzfarm.targets.functions import guests
from fuzzfarm.targets.functions.machine.model import BROKEN, module_of
from fuzzfarm.targets.functions.runtime import ROOT, Exchange, Runtime, encoded
from fuzzfarm.targets.kit.conversations import Conversation, shortened
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase


def explain(failed: FailedCase) -> Explanation | None:
    """Return the requests with their responses."""
    runtime: Runtime = failed.subject
    violation = failed.violation
    if not isinstance(failed.attempt, list) or not failed.attempt or violation is None:
        return None
    conversation = Conversation(runtime.name)
    for exchange in _relevant(failed.attempt, runtime):
        response = exchange.response
        reply = f"{response.status} {response.body.decode(errors='replace')}" if response else ""
        conversation.add(_command(exchange), reply.strip() or "(no response)")
    conversation.expected = violation.expected
    if not violation.expected and violation.detail:
        conversation.comment(shortened(violation.detail.splitlines()[0]))
    return conversation.explanation()


def _relevant(exchanges: Sequence[Exchange], runtime: Runtime) -> Iterator[Exchange]:
    """Yield the last request, after the changes since its function was last deleted.

    The statements stay too if that function can be triggered by them, or can run them.
    """
    *earlier, last = exchanges
    name = _function_of(last)
    deletions = [at for at, each in enumerate(earlier) if _deletes(each, name)]
    start = deletions[-1] + 1 if deletions else 0
    own = [each for each in earlier[start:] if _function_of(each) == name]
    uses_rows = any(word in _command(each) for each in own for word in ('"database"', "<query>"))
    for at, exchange in enumerate(earlier):
        is_statement = _function_of(exchange) == runtime.named("sql")
        is_kept = (at >= start and exchange in own) or (uses_rows and is_statement)
        if is_kept and exchange.method != "GET" and not _only_reads(exchange):
            yield exchange
    yield last


def _deletes(exchange: Exchange, name: str) -> bool:
    is_done = exchange.response is not None and exchange.response.status == 204
    return exchange.method == "DELETE" and exchange.path == name and is_done


def _only_reads(exchange: Exchange) -> bool:
    return isinstance(exchange.body, dict) and str(exchange.body.get("sql")).startswith(
        "SELECT id,"
    )


def _function_of(exchange: Exchange) -> str:
    if exchange.path == "deploy" and isinstance(exchange.body, dict):
        return str(exchange.body.get("name"))
    return exchange.path.removeprefix("invoke/").removesuffix("/logs")


def _command(exchange: Exchange) -> str:
    """Return a request in one line, with the name of a sample guest in place of its module."""
    body = exchange.body
    text = body.decode(errors="replace") if isinstance(body, bytes) else json.dumps(body)
    for name in (*BROKEN, *(file.stem for file in guests.FOLDER.glob("[a-z]*.wat"))):
        text = text.replace(encoded(module_of(name)), f"<{name}>")
    user = exchange.user or "nobody"
    return f"{exchange.method} {ROOT}{exchange.path} as {user} {shortened(text)}".strip()
