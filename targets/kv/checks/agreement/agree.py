"""The `agree` check: a server sends the same replies and stores the same data as the oracle.

The oracle (`judge` in the code) is a private Valkey server. A difference counts only if it repeats
on every replay, because the two servers run at different times and a busy machine may delay either.
"""

from __future__ import annotations

import contextlib
import time
import zlib
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.checks import deaths
from fuzzfarm.targets.kv.checks.agreement.first_difference import Match, is_confined, is_users
from fuzzfarm.targets.kv.checks.confirmed_differences import (
    FAMILIAR,
    commands_of,
    passed_over,
    passing_over,
)
from fuzzfarm.targets.kv.checks.exchanges import Attempt
from fuzzfarm.targets.kv.checks.safe_steps import confine
from fuzzfarm.targets.kv.checks.sending import CommandServer
from fuzzfarm.targets.kv.checks.wording import at_step, mismatch, violation
from fuzzfarm.targets.kv.inputs import dialog, supported_commands
from fuzzfarm.targets.kv.inputs.commands import Command
from fuzzfarm.targets.kv.inputs.dialog import Step
from fuzzfarm.targets.kv.inputs.sendable import SendableStep, sendable
from fuzzfarm.targets.kv.subjects.connections import dialect_of
from fuzzfarm.targets.kv.subjects.servers import Pair, Private, watched
from fuzzfarm.targets.kv.subjects.shared_server import Shared
from fuzzfarm.targets.toolkit import attempts, resource
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.servers.failures import HUNG, ServerFailure
from fuzzfarm.targets.toolkit.servers.leftovers import cleaning
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Malformed

AGAIN: Final = 2
"""The number of replays in which a difference must repeat."""
RARELY: Final = 8
"""One in this many short inputs is sent to an in-process subject over TCP instead."""
NETWORK_SHARE: Final = 0.25
"""The time that may be spent on inputs over TCP, as a share of the time for all other inputs."""
ALONE: Final = 2
"""The maximum number of commands in an input for which a defect of every reply is reported.

In longer inputs, such a defect would hide other bugs.
"""


def check(data: bytes, pair: Pair) -> None:
    """Raise Violation if the subject repeatedly behaves differently from the oracle on `data`."""
    known: Mapping[str, Command] = {}
    with watched(pair.judge, pair.subject):  # the first call queries both servers
        known = supported_commands.current().commands
    if not known:  # the execution has been counted as untested
        return
    if not is_users(pair.subject):
        _check(data, dialog.parse(commands_of(data)), pair)
        return
    # The rest of an input is tested without the commands that the server turns out to lack.
    lacks, before = supported_commands.current().lacks, -1
    while len(lacks) > before:
        before = len(lacks)
        _check(
            data,
            [step for step in dialog.parse(commands_of(data)) if _is_supported(step, pair)],
            pair,
        )


def _is_supported(step: Step, pair: Pair) -> bool:
    """Return whether the subject supports a step, as far as is known."""
    if not isinstance(step, dialog.Send):
        return True
    return supported_commands.current().has(step.words) and dialect_of(pair.subject).takes(
        step.words
    )


def _check(data: bytes, parsed: Sequence[Step], pair: Pair) -> None:
    known = supported_commands.current().commands
    steps = [step for step in sendable(parsed, known) if not _is_too_new(step)]
    sendable_step = [step for step in steps if isinstance(step, SendableStep)]
    short = len(sendable_step) <= ALONE
    waits = _speakers(sendable_step) > 1 and any(one.waits for one in sendable_step)
    for subject in _subject_servers(pair, data, short=short, waits=waits):
        began_s = time.monotonic()
        tidy = cleaning(subject.rest) if isinstance(subject, Shared) else contextlib.nullcontext()
        match = None
        try:
            with tidy, watched(pair.judge, subject, step="agree"):
                is_short = short and subject is pair.networked
                match = _match_of(data, steps, pair, subject, short=is_short)
                _compare(data, match)
        except ServerFailure as failure:
            # A death may be noticed only after the comparison has ended for another reason.
            if match and deaths.is_silent(failure):
                failure.step = _deadly_step(match)
            raise
        finally:
            pair.played_s[subject is pair.networked] += time.monotonic() - began_s


def _is_too_new(step: Step | SendableStep) -> bool:
    """Return whether a step has an option that is newer than the subject.

    Such steps occur because all subjects share one corpus.
    """
    if not isinstance(step, SendableStep):
        return False
    options = supported_commands.current().options(step.command)
    return not all(options.get(word.upper(), True) for word in step.step.words[2:])


def _subject_servers(pair: Pair, data: bytes, *, short: bool, waits: bool) -> list[CommandServer]:
    """Return the forms of the subject to which the input is sent: in-process, over TCP, or both.

    The in-process form can be a hundred times as fast. While fuzzing, TCP is therefore used only
    for inputs with blocking clients and for some short inputs. A replay sends a short input to both
    forms. Once TCP has used its share of the time, an input with blocking clients is sent nowhere.
    """
    if pair.networked is pair.subject:
        return [pair.subject]
    is_timed = resource.every > 1 and not resource.deterministic
    if is_timed and pair.played_s[True] > NETWORK_SHARE * pair.played_s[False] + 1.0:
        return [] if waits else [pair.subject]
    if waits:
        return [pair.networked]
    if short and resource.every <= 1:
        return [pair.networked, pair.subject]
    return [pair.networked if short and not zlib.crc32(data) % RARELY else pair.subject]


def _match_of(
    data: bytes,
    steps: Sequence[Step | SendableStep],
    pair: Pair,
    subject: CommandServer,
    *,
    short: bool,
) -> Match:
    prefix, load_bytes = b"", 0
    if is_confined(subject):
        steps, load_bytes = confine(steps, pair.judge)
    if isinstance(subject, Shared):
        subject.admit(load_bytes, data)
        prefix = subject.prefix

    def sent() -> list[Step]:
        return [step.step if isinstance(step, SendableStep) else step for step in steps]

    how = "sent over TCP" if subject is pair.networked else "sent in-process"
    note(how, lambda: dialog.write(sent()))
    match = Match(steps, pair, subject, short, prefix, passed_over(data))
    attempts.record(Attempt(lambda: sent()[: match.end], match.story))
    return match


def _compare(data: bytes, match: Match) -> None:
    try:
        _confirm(data, match)
    except ServerFailure as failure:
        if failure.summary != HUNG or not isinstance(match.subject, Private):
            raise
        command = ""
        with contextlib.suppress(Closed, Malformed):  # another bug has come first
            command = match.hanging_command()
        match.subject.stop()
        raise at_step(failure, f"agree: {command}" if command else "agree") from None


def _deadly_step(match: Match) -> str:
    """Return the check and the command at which the subject dies, or "" if it dies later."""
    sent = [
        (end, step)
        for end, step in enumerate(match.steps, 1)
        if isinstance(step, SendableStep) and not step.waits
    ]
    commands = [dialog.at(step.step.words, dialog.now()) for _, step in sent]
    index = deaths.deadly_command(match.subject, commands)
    if index is None:
        return ""
    match.end, step = sent[index]
    return f"agree: {step.command.name}"


def _confirm(data: bytes, match: Match) -> None:
    """Raise Violation for a difference that repeats."""
    prefix = match.prefix
    known = supported_commands.current().known
    is_fuzzing = resource.every > 1
    found = match.difference()
    for left in reversed(range(AGAIN)):
        if found is None:
            return
        if is_fuzzing and match.is_named and known.confirmed[match.found] >= FAMILIAR:
            break
        found = match.difference(last=not left)
    if found is not None:
        known.confirmed[match.found] += 1
        # The name becomes the crash ID, and it may quote a key from a malformed reply.
        name = found[0].replace(prefix.decode(), "") if prefix else found[0]
        error = violation(name, found[1], **match.replies)
        if match.compared is not None:
            mismatch(error, *match.compared)
        if is_fuzzing and (needed := match.hiding(known.familiar())):
            known.waiting.append(passing_over(needed, data))
        raise error


def _speakers(sendable: Sequence[SendableStep]) -> int:
    return len({one.step.speaker for one in sendable})
