"""Shows a proxy's failure as the statements that each client sent, with the replies."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.targets.kit import conversations
from fuzzfarm.targets.kit.conversations import Conversation
from fuzzfarm.targets.mysql_proxy import failures, spelling, stream
from fuzzfarm.targets.mysql_proxy.failures import Evidence
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.session import steps
from fuzzfarm.targets.mysql_proxy.transcript import LOGIN, Entry
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure

_SEARCHES: Final = ("session", "stream")
"""The checks whose test cases are generated, and so have steps to remove."""
MOST_CLIENTS: Final = 3
"""The number of clients of a scenario that are shown."""
MOST_ENTRIES: Final = 14


def assess(failed: FailedCase) -> Assessment | None:
    """Return the broken rule, or None for a failure that no client of a proxy has seen."""
    evidence = failures.evidence_of(failed.error)
    if evidence.blamed is None:
        return None
    return Assessment(rule=evidence.rule)


def explain(failed: FailedCase) -> Explanation | None:
    """Return the fewest statements that show the failure."""
    rig: Rig = failed.subject
    evidence = failures.evidence_of(failed.error)
    conversation = Conversation(rig.name)
    if failed.check in _SEARCHES:
        rig.is_reducing = True
        reduce = _reduced_session if failed.check == "session" else _reduced_stream
        evidence = reduce(failed, rig) or evidence
        entries = _telling(evidence.entries, evidence.blamed)
    else:
        entries = _of_last_clients(evidence)
        if others := max(_clients(evidence.entries), default=0) - len(_clients(entries)):
            conversation.comment(f"other clients that are left out here: {others}")
    conversation.expected = evidence.expected
    numbers = {client: number for number, client in enumerate(sorted(_clients(entries)), 1)}
    for entry in entries:
        _add(conversation, entry, numbers)
    return conversation.explanation(_summary(failed), _needs(failed, entries))


def _summary(failed: FailedCase) -> str:
    """Return the symptom without the check. The log of a proxy that has died names its failure."""
    violation = failed.violation
    return "" if violation is None or isinstance(violation, ServerFailure) else violation.symptom


def _clients(entries: Sequence[Entry]) -> set[int]:
    return {entry.client for entry in entries if entry.client}


def _shortest(
    failed: FailedCase, rig: Rig, items: Sequence[int], play: Callable[[Sequence[int]], object]
) -> tuple[tuple[int, ...], Evidence] | None:
    """Return the fewest items with which `play` raises the same failure, and its evidence."""
    seen: dict[tuple[int, ...], Evidence] = {}

    def play_anew(chosen: Sequence[int], _conversation: Conversation) -> None:
        rig.close()  # a pooled connection must not remember an earlier attempt
        try:
            play(chosen)
        except Violation as violation:
            seen[tuple(chosen)] = failures.evidence_of(violation)
            raise

    # Each attempt restarts the proxy, so the time may not suffice to reach the likeliest answer.
    for start in dict.fromkeys((items[-1:], items[:])):
        if found := conversations.shortest(failed, rig.name, start, play_anew):
            return found[0], seen[found[0]]
    return None


def _reduced_session(failed: FailedCase, rig: Rig) -> Evidence | None:
    """Remove steps of the state machine, and then single statements of the remaining ones."""
    taken = failures.evidence_of(failed.error).steps

    def play(chosen: Sequence[int], kept: Sequence[int] | None = None, column: str = "") -> None:
        for violation in steps.replay(rig, [taken[index] for index in chosen], kept, column):
            if failed.is_repeated_by(violation):
                raise violation

    by_steps = _shortest(failed, rig, range(len(taken)), play)
    if by_steps is None:
        return None
    chosen, evidence = by_steps
    for column in dict.fromkeys((evidence.column, "")):
        play_some = functools.partial(play, chosen, column=column)
        if by_statements := _shortest(failed, rig, range(evidence.statements), play_some):
            return by_statements[1]
    return evidence


def _reduced_stream(failed: FailedCase, rig: Rig) -> Evidence | None:
    plan = failed.attempt
    assert isinstance(plan, list), "the check records its plan"
    flat = [(client, exchange) for client, own in enumerate(plan) for exchange in own]

    def play(chosen: Sequence[int]) -> None:
        by_client = itertools.groupby((flat[index] for index in chosen), lambda pair: pair[0])
        stream.check([[exchange for _, exchange in own] for _, own in by_client], rig)

    found = _shortest(failed, rig, range(len(flat)), play)
    return found[1] if found else None


def _telling(entries: Sequence[Entry], blamed: Entry | None) -> list[Entry]:
    """Return the entries without uneventful logins and clients, and with the blamed one last."""
    kept = [it for it in entries if not (it is blamed or it.is_plain_login or it.is_waiting)]
    active = {entry.client for entry in kept if entry.command or entry.label}
    kept = [entry for entry in kept if entry.client in active or not entry.client]
    return [*kept, blamed] if blamed else kept


def _of_last_clients(evidence: Evidence) -> list[Entry]:
    """Return the last entries of the blamed client and of its predecessors."""
    assert evidence.blamed is not None, "only such a failure is assessed"
    last = evidence.blamed.client or max(_clients(evidence.entries), default=0)
    before = itertools.takewhile(lambda entry: entry is not evidence.blamed, evidence.entries)
    is_crowded = max(_clients(evidence.entries), default=0) > MOST_CLIENTS
    near = [entry for entry in before if not is_crowded or last - 1 <= entry.client <= last]
    return _telling(near[-MOST_ENTRIES:], evidence.blamed)


def _add(conversation: Conversation, entry: Entry, numbers: dict[int, int]) -> None:
    if not entry.client:
        conversation.comment(entry.action)
        return
    reply = spelling.of_outcome(entry.outcome)
    command = f"({entry.action})" if entry.action else spelling.of_command(entry)
    conversation.add(command, reply, numbers[entry.client] if len(numbers) > 1 else None)


def _needs(failed: FailedCase, entries: Sequence[Entry]) -> list[str]:
    """Return what causes the failure: the steps before the one that shows it, or else that one."""
    *causes, last = entries
    if failed.check not in _SEARCHES:
        return [failures.evidence_of(failed.error).cause or last.step]
    if any(entry.is_unread for entry in causes):
        return [failures.UNREAD]
    if failed.check == "stream":
        return [last.step]
    needs = [entry.step for entry in causes if entry.command]
    if any(entry.step == LOGIN for entry in causes):  # only an unusual one is among the entries
        needs.append("a login with another collation")
    return needs or [last.step]


EXPLAINER: Final = Explainer(assess, explain)
