"""Describes a difference that the `agree` check has found, for the report of a crash."""

from __future__ import annotations

from collections.abc import Sequence

from fuzzfarm.targets.kv.checks.exchanges import Exchange, Missing
from fuzzfarm.targets.kv.checks.sending import LOOKS, Response
from fuzzfarm.targets.kv.inputs import dialog
from fuzzfarm.targets.kv.inputs.dialog import Step
from fuzzfarm.targets.kv.inputs.sendable import SendableStep
from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal, Reply


def manner_of(response: Response, right: Response) -> str:
    """Describe a protocol defect that would affect most replies, or return an empty string."""
    reply, judged = response.reply, right.reply
    if response.closed and isinstance(reply, Refusal):
        return "the connection is closed behind an error"
    if response.resp3 and not right.resp3:
        return "frames of RESP3 come to a client of RESP2"
    if isinstance(reply, Line) and reply == judged and not isinstance(judged, Line):
        return "texts come as lines"
    if isinstance(reply, Refusal) and not reply.split(b" ")[0].isupper():
        return "errors come without their kind"
    if isinstance(reply, Refusal) and reply.wrapped and isinstance(judged, Refusal):
        return "" if judged.wrapped else "an error code such as WRONGTYPE is wrapped in ERR"
    return ""


def compared_at(step: Step) -> str:
    """Return the detail of a finding: the command whose replies were compared."""
    return f"compared with Valkey at `{dialog.line(step).decode('latin-1'):.200}`"


def replies_of(response: Response, right: Response, *, of_keys: bool = False) -> dict[str, object]:
    """Return the expected and actual reply, or with `of_keys` the state of the written keys."""
    if of_keys:
        return {"expected": _key_states(right), "actual": _key_states(response)}
    if response.trouble:
        return {"expected": right.reply}
    return {"expected": right.reply, "actual": response.reply}


def reply_of(response: Response) -> Reply | Missing:
    """Return the reply of a response, or the placeholder if none has arrived."""
    is_missing = response.reply is None and (response.trouble or response.given_up)
    return Missing.UNANSWERED if is_missing else response.reply


def exchanges_of(
    steps: Sequence[Step | SendableStep], responses: Sequence[Response]
) -> list[Exchange | str]:
    """Return the steps with their replies. A failure at the last may have lost earlier replies."""
    plain = [step.step if isinstance(step, SendableStep) else step for step in steps]
    has_several = any(isinstance(step, dialog.Send) and step.speaker > 1 for step in plain)
    story: list[Exchange | str] = []
    for index, step in enumerate(plain):
        if isinstance(step, dialog.Wait):
            story.append(f"{step.ms} ms later")
            continue
        reply = reply_of(responses[index]) if responses else Missing.UNANSWERED
        if reply is Missing.UNANSWERED and index < len(plain) - 1:
            reply = Missing.UNREAD
        story.append(Exchange(step.words, reply, step.speaker if has_several else None))
    return story


def _key_states(response: Response) -> list[dict[str, Reply]]:
    """Label the replies with which each key was inspected after a write."""
    labels = (*map(bytes.decode, LOOKS), "length")
    starts = range(0, len(response.looks), len(labels))
    return [dict(zip(labels, response.looks[start:], strict=False)) for start in starts]
