"""Explains the failures of `replies` as calls of a redis-py client that gets a fixed reply."""

from __future__ import annotations

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.library_helpers import with_helpers
from fuzzfarm.targets.resp.explaining.libraries import REDIS_PY, parser_class
from fuzzfarm.targets.resp.subjects import offline
from fuzzfarm.targets.resp.subjects.redis_py import replies
from fuzzfarm.targets.resp.subjects.redis_py.clients import Clients, Way
from fuzzfarm.targets.resp.subjects.redis_py.replies import Asked, Case, Difference, Loss
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.outcomes import of_value
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Rejects
from fuzzfarm.targets.toolkit.scripts import Script, Setting
from fuzzfarm.targets.toolkit.values import flattened


def assess(failed: FailedCase) -> Assessment:
    """Return the assessment. Every reply is valid, but another presentation of it loses nothing."""
    return Assessment(is_convincing=not isinstance(failed.facts, Difference))


def explain(failed: FailedCase) -> Explanation | None:
    """Return the call of the client method that has failed."""
    facts = failed.facts or failed.attempt
    if not isinstance(facts, Asked | Loss | Difference):
        return None
    writer = _Writer(failed.subject, facts.case)
    exchange = facts.case.exchange
    needs = [f"a reply to {facts.case.name}"]
    if facts.case.error:
        needs = ["an error reply"]
    if isinstance(facts, Difference):
        expected, script = writer.for_difference(facts)
        if failed.violation is not None:
            expected += f", but {failed.violation.detail}"
        if _differs_in_number(facts):  # all commands with scores share their conversions
            needs = ["a number as text"]
        needs.append(_change(facts.left.way, facts.right.way))
    elif isinstance(facts, Loss):
        expected, script = writer.for_loss(facts)
    else:
        expected, script = writer.for_error(facts)
    function = f"redis.Redis.{exchange.method}"
    if exchange.read is not None:
        function = f"redis._parsers.commands.CommandsParser.{exchange.read_as.split('.')[1]}"
    return Explanation(
        function=function.partition("(")[0],
        summary=failed.violation.symptom if failed.violation else "",
        expected=expected,
        needs=tuple(needs),
        script=script if writer.is_faithful else None,
    )


def _differs_in_number(difference: Difference) -> bool:
    """Return whether the first items in which two values differ are both numbers as text."""
    pairs = zip(flattened(difference.left.value), flattened(difference.right.value), strict=False)
    first = next((pair for pair in pairs if pair[0] != pair[1]), ())
    texts = [item for item in first if isinstance(item, bytes | str)]
    try:
        return len([*map(float, texts)]) == 2
    except ValueError:
        return False


def _change(left: Way, right: Way) -> str:
    """Name the difference between two clients."""
    changed = (
        name for key, name in replies.STEPS.items() if getattr(left, key) != getattr(right, key)
    )
    if left.protocol != right.protocol:
        return "unified responses" if right.unified else "the default protocol"
    return next(changed, "a push")


class _Writer:
    """The writer of the calls for one command and its reply."""

    def __init__(self, clients: Clients, case: Case) -> None:
        self._clients = clients
        self._case = case
        self._imports = ["from redis._parsers.commands import CommandsParser"]
        self.is_faithful = True
        """Whether the calls so far are those that the check has made."""

    def _setting(self) -> Setting:
        setting = with_helpers(REDIS_PY.extended(self._imports), offline.client_for)
        return with_helpers(setting, offline.ask)

    def _parser_class(self, way: Way) -> type:
        if way.hiredis:
            kind = "Hiredis"
        elif self._clients.speaks_resp2(way):
            kind = "RESP2"
        else:
            kind = "RESP3"
        prefix = "_Async" if way.asynchronous else "_"
        return parser_class(f"{prefix}{kind}Parser")

    def _call(self, asked: Asked) -> str:
        way = asked.way
        parser = self._parser_class(way)
        self._imports.append(f"from {parser.__module__} import {parser.__name__}")
        data = b"".join(replies.encoded(self._clients, self._case, way, asked.pushes))
        arguments = ", ".join([literal(data), *way.options, f"parser_class={parser.__name__}"])
        call = str(replies.call_text(self._case.exchange))
        if self._case.exchange.read is not None:
            self.is_faithful &= not way.asynchronous
            return f"(lambda client: {call})(client_for({arguments}))"
        if way.pipelined:
            call = f"client.pipeline(){call.removeprefix('client')}.execute()"
        first = "[0]" if way.pipelined else ""
        if way.asynchronous:
            return f"asyncio.run(ask(lambda client: {call}, {arguments})){first}"
        return f"client_for({arguments}){call.removeprefix('client')}{first}"

    def for_error(self, asked: Asked) -> tuple[str, Script]:
        """Return the outcome and the script for an exception, or for a missing or wrong one."""
        call = self._call(asked)
        if not self._case.error:
            return "the value of the reply", writing.script(self._setting(), call, Answers())
        if not self._case.error.startswith(("MOVED", "ASK")):
            return "a RedisError", writing.script(self._setting(), call, Rejects())
        test = ["try:", f"    {call}", "except redis.exceptions.AskError as error:"]
        test += ["    assert (error.slot_id, error.port) == (3999, 6381)"]
        test += ["else:", '    pytest.fail("the client raises no error")']
        expected = "a RedisError with the slot 3999 and the port 6381"
        return expected, self._setting().script([call], test)

    def for_loss(self, loss: Loss) -> tuple[str, Script]:
        """Return the outcome and the script for a value that is not the whole reply."""
        exchange = self._case.exchange
        value = loss.read.value
        if loss.lost:
            text = repr(loss.lost[0]).strip("'\"")
            expected = f"a value that also has {loss.lost[0]!r}"
            assertion = f"repr(value).count({literal(text)}) > {repr(value).count(text)}"
            if text not in repr(value):
                assertion = f"{literal(text)} in repr(value)"
            self.is_faithful &= text.isascii()
        elif exchange.kinds and value is not None and type(value) not in exchange.kinds:
            names = [kind.__name__ for kind in exchange.kinds]
            expected = f"a value of the type {' or '.join(names)}"
            assertion = f"type(value).__name__ in {literal(names)}"
        else:
            expected = f"{exchange.size} entries"
            assertion = f"len(value) == {exchange.size}"
        results = {"value": self._call(Asked(self._case, loss.read.way))}
        return expected, writing.script(self._setting(), results, Holds(assertion))

    def for_difference(self, difference: Difference) -> tuple[str, Script]:
        """Return the outcome and the script for two clients that disagree."""
        _, left, right = difference
        # The check converts the results of the command parsers before it compares them.
        self.is_faithful &= self._case.exchange.read is None
        actual = self._call(Asked(self._case, right.way, right.pushes))
        if left.way.decode != right.way.decode or right.way.asynchronous:
            results = {"value": actual}
            other = literal(left.value)
            expected = of_value(left.value)
        else:
            other = "expected"
            results = {other: self._call(Asked(self._case, left.way)), "value": actual}
            expected = "the same value from both clients"
        assertion = f"value == {other}"
        if left.value == right.value:  # only the types differ, as between 1 and 1.0
            assertion = f"repr(value) == repr({other})"
        return expected, writing.script(self._setting(), results, Holds(assertion))
