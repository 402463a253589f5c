"""The check `bursts`: clients send the same conditional write for thousands of keys at once.

All clients pipeline their commands in one order of keys, so the server's threads keep meeting at
the same key. On each key, every client's command counts as overlapping with all others.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import itertools
import math
import time
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from detangle import lin

from fuzzfarm.targets.kv.checks import rules
from fuzzfarm.targets.kv.checks.concurrent import history
from fuzzfarm.targets.kv.checks.concurrent.burst_table import BURSTS, Burst
from fuzzfarm.targets.kv.checks.exchanges import ALL_ANSWERED, Exchange, Facts, Words, shown
from fuzzfarm.targets.kv.checks.machine.keys import Keys
from fuzzfarm.targets.kv.checks.machine.model import answer
from fuzzfarm.targets.kv.subjects.servers import Pair, Private, watching
from fuzzfarm.targets.kv.subjects.shared_server import Shared
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.remarks import leave_out
from fuzzfarm.targets.toolkit.servers.leftovers import cleaning
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, Reply, Talk, encode

SCENARIOS: Final = ("writes",)
CLIENTS: Final = 4
KEYS: Final = 10_000
"""The number of keys of one burst at scale 1."""
BATCH: Final = 200
"""The number of keys for which a client sends its commands in one pipeline."""
MOST_S: Final = 1.5
"""The seconds at scale 1 after which the burst of a slow server gets no further keys."""
REPEATS: Final = 4
"""The number of bursts that a replay sends before it passes. A fix or a base must not be lucky."""
ENOUGH: Final = 300
"""The number of wrong keys that show how often a race occurs, so that its burst can end."""
KEY_BYTES: Final = 1000
"""The memory for one key and its sources."""
Outcome = tuple[Reply, ...]
"""The replies to all commands for one key."""


class _Step(NamedTuple):
    words: Words
    judged_as: Words
    """The command of the model, which is empty if the model needs none."""
    client: int | None = None
    """The number of a client that sends the command together with the others."""


def check(data: bytes, pair: Pair) -> str:
    """Send the bursts that the server supports. Each race is a separate failure."""
    _, scale = scenario.read(data, SCENARIOS)
    server = pair.networked
    wanted = [burst for burst in BURSTS if scenario.is_wanted(burst.name)]
    counts = []
    talks: list[Talk] = []
    try:
        for burst in wanted or BURSTS:
            with scenario.separately(burst.name), _watched(server, burst, talks):
                server.clear()
                talks[:] = talks or server.connect_up_to(CLIENTS)
                if len(talks) < 2:
                    return "left out: the server does not serve several clients at once"
                sender = _Sender(server, talks, burst)
                if sender.is_testable():
                    counts.append(sender.judge(scale, REPEATS if wanted else 1))
    finally:
        _close(talks)
    return f"{len(counts)} kinds of writes are atomic on {sum(counts):,} keys"


@contextlib.contextmanager
def _watched(server: Private | Shared, burst: Burst, talks: list[Talk]) -> Iterator[None]:
    try:
        with watching(server, step=f"bursts: {burst.name}"):
            yield
    except Violation as violation:
        if violation.facts is None:
            command = _for_key(_numbered(burst.command.partition("=")[0], 1), b"k")
            violation.facts = Facts(ALL_ANSWERED, [Exchange(command)])
        _close(talks)  # the failure may have left replies unread, or ended the server
        raise


def _close(talks: list[Talk]) -> None:
    while talks:
        talks.pop().close()


def _steps(burst: Burst, clients: int) -> Iterator[_Step]:
    def step(text: str, number: int, client: int | None = None) -> _Step:
        sent, is_other, judged = text.partition("=")
        both = (_numbered(sent, number), _numbered(judged if is_other else sent, number))
        return _Step(*both, client)

    numbers = range(1, clients + 1)
    for text in burst.before:
        yield from dict.fromkeys(step(text, number) for number in numbers)
    yield step(burst.first or burst.command, 1, 1)
    yield from (step(burst.command, number, number) for number in numbers[1:])
    if burst.after:
        yield step(burst.after, 0)


def _numbered(text: str, number: int) -> Words:
    names = {"N": str(number), "KEY:N": f"KEY:{number}"}
    return tuple(names.get(word, word).encode() for word in text.split())


class _Sender:
    """The sender of one burst."""

    def __init__(self, server: Private | Shared, talks: Sequence[Talk], burst: Burst) -> None:
        self._server = server
        self._talks = talks
        self._burst = burst
        self._steps = [*_steps(burst, len(talks))]
        self._is_explained = functools.cache(self._has_order)
        prefix = server.prefix if isinstance(server, Shared) else b""
        prefix += b"%d" % BURSTS.index(burst)  # a burst that has failed may have left its keys
        # A proxy that shards by the part in braces keeps a key and its sources together.
        self._keys = [b"%b{%d}" % (prefix, number) for number in range(BATCH)]
        self._requests = [
            [encode(_for_key(step.words, key)) for key in self._keys] for step in self._steps
        ]
        names = {word for step in self._steps for word in step.words if word.startswith(b"KEY")}
        self._written = [word for key in self._keys for word in _for_key(tuple(names), key)]

    def is_testable(self) -> bool:
        """Return whether the commands work when they do not overlap.

        If they do not, the server lacks one of them, or has a bug that is no race.
        """
        dialect = self._server.dialect
        if not all(dialect.takes(step.words) for step in self._steps):
            return False
        with self._fresh_keys():
            commands = (_for_key(step.words, self._keys[0]) for step in self._steps)
            is_rejected = any(isinstance(self._server.ask(*words), Refusal) for words in commands)
        if not is_rejected and all(map(self._is_explained, self._play(at_once=False))):
            return True
        leave_out(self._burst.name)
        return False

    def judge(self, scale: float, repeats: int) -> int:
        """Return the number of keys, or raise Violation if no order explains those of one."""
        wrong = collections.Counter[Outcome]()
        count = 0
        for _ in range(repeats):
            end_s = math.inf
            for number in range(max(int(KEYS * scale) // BATCH, 2)):
                # A server may run a whole pipeline under one lock, so the first batch has none.
                outcomes = self._play(at_once=True, is_pipelined=number > 0)
                count += BATCH
                wrong.update(itertools.filterfalse(self._is_explained, outcomes))
                end_s = min(end_s, time.monotonic() + MOST_S * scale)
                if wrong.total() >= ENOUGH or time.monotonic() > end_s:
                    break
            if wrong:
                raise self._violation(wrong, count)
        return count

    @contextlib.contextmanager
    def _fresh_keys(self) -> Iterator[None]:
        """Delete the keys after a block, which need not succeed on a server with other data."""
        server = self._server
        if isinstance(server, Shared):
            server.admit(BATCH * KEY_BYTES, b"writes")
            with cleaning(lambda: server.delete([self._written])):
                yield
        else:
            yield
            for words in server.dialect.deletions(self._written):
                server.ask(*words)

    def _play(self, *, at_once: bool, is_pipelined: bool = True) -> list[Outcome]:
        """Send all steps for a batch of new keys, and return the outcome of each key."""
        columns: list[list[Reply]] = []
        together: list[tuple[Talk, list[bytes]]] = []
        with self._fresh_keys():
            for step, requests in zip(self._steps, self._requests, strict=True):
                together.append((self._talks[(step.client or 1) - 1], requests))
                if at_once and step.client and step.client < len(self._talks):
                    continue
                is_whole = self._server.dialect.pipelines and (is_pipelined or not step.client)
                columns += _replies(together, BATCH if is_whole else 1)
                together.clear()
        return [tuple(map(_hashable, replies)) for replies in zip(*columns, strict=True)]

    def _has_order(self, outcome: Outcome) -> bool:
        """Return whether some order of the clients' commands explains the replies for one key."""
        if any(isinstance(reply, Refusal) for reply in outcome):
            return True  # a limit of the server may have caused the error
        recorded = lin.History()
        opened = []
        for step, reply in zip(self._steps, outcome, strict=True):
            if step.judged_as:
                name = step.judged_as[0].decode()
                opened.append((recorded.invoke(step.client, name, step.judged_as), reply))
            if step.client in (None, len(self._talks)):
                while opened:
                    recorded.ok(*opened.pop())
        return not history.explain(recorded)[0]

    def _violation(self, wrong: collections.Counter[Outcome], count: int) -> Violation:
        ((example, _),) = wrong.most_common(1)
        symptom = "replies that no order explains"
        winners = sorted({self._winners(outcome) for outcome in wrong})
        if self._burst.has_winner and 1 not in winners:
            fewest, most = winners[0], winners[-1]
            symptom = f"{most} winners" if fewest == most else f"{fewest} to {most} winners"
        frequency = f"{symptom} in {wrong.total():,} of {count:,} keys"
        story: list[Exchange | str] = []
        model = Keys()
        serial: list[str] = []
        for step, reply in zip(self._steps, example, strict=True):
            if step.client == 1:
                story.append(f"{len(self._talks)} clients at once:")
            story.append(Exchange(_for_key(step.words, b"k"), reply, step.client))
            right = answer(model, step.judged_as) if step.judged_as else None
            if step.client or serial:
                serial.append(shown(right))
        expected = f"the replies of some order, such as {', '.join(serial)}"
        key = f"bursts: {self._burst.name} is not atomic"
        facts = Facts(expected, story, self._burst.name)
        return rules.ATOMIC.broken(Violation(f"{key}: {frequency}", key=key, facts=facts))

    def _winners(self, outcome: Outcome) -> int:
        replies = zip(self._steps, outcome, strict=True)
        return sum(bool(reply) for step, reply in replies if step.client)


def _replies(clients: Sequence[tuple[Talk, list[bytes]]], size: int) -> list[list[Reply]]:
    """Send each client's requests in pipelines of one size, all at once, and return its replies."""
    columns: list[list[Reply]] = [[] for _ in clients]
    for first in range(0, BATCH, size):
        for talk, requests in clients:
            talk.send(b"".join(requests[first : first + size]))
        for (talk, _), column in zip(clients, columns, strict=True):
            column += [talk.read() for _ in range(size)]
    return columns


def _for_key(words: Words, key: bytes) -> Words:
    return tuple([key + word[3:] if word.startswith(b"KEY") else word for word in words])


def _hashable(reply: Reply) -> Reply:
    """Return a reply that can be counted. No command of a burst has an array as its reply."""
    return shown(reply).encode() if isinstance(reply, list) else reply
