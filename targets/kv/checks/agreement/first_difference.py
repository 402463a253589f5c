"""Runs one command sequence on the subject and on the oracle, and names the first difference."""

from __future__ import annotations

import contextlib
import dataclasses
import time
from collections.abc import Sequence
from typing import Final, cast

from fuzzfarm.targets.kv.checks.agreement import needed_options
from fuzzfarm.targets.kv.checks.agreement.deviations import (
    ENDED_FIELDS,
    claims,
    is_excused,
    terms_of,
)
from fuzzfarm.targets.kv.checks.agreement.findings import (
    compared_at,
    exchanges_of,
    manner_of,
    replies_of,
    reply_of,
)
from fuzzfarm.targets.kv.checks.agreement.repairs import is_of_type, repaired
from fuzzfarm.targets.kv.checks.agreement.unspecified import Choice, choices, keys_of
from fuzzfarm.targets.kv.checks.compare import PLAIN, Terms, difference, kind
from fuzzfarm.targets.kv.checks.confirmed_differences import Found
from fuzzfarm.targets.kv.checks.exchanges import Exchange, Missing, Words
from fuzzfarm.targets.kv.checks.safe_steps import confine
from fuzzfarm.targets.kv.checks.sending import LOOKS, CommandServer, Response, SequenceSender
from fuzzfarm.targets.kv.inputs import dialog, supported_commands
from fuzzfarm.targets.kv.inputs.dialog import Step
from fuzzfarm.targets.kv.inputs.sendable import SendableStep, sendable
from fuzzfarm.targets.kv.inputs.values import FEW
from fuzzfarm.targets.kv.subjects.connections import NumberedConnections
from fuzzfarm.targets.kv.subjects.dialect_connection import DISCONNECTED
from fuzzfarm.targets.kv.subjects.key_prefix import key_prefix
from fuzzfarm.targets.kv.subjects.servers import Pair
from fuzzfarm.targets.toolkit import custom_coverage, resource
from fuzzfarm.targets.toolkit.remarks import leave_out
from fuzzfarm.targets.toolkit.wire.resp_client import (
    Closed,
    Hung,
    Line,
    Refusal,
    Reply,
    encode,
    is_unknown,
)

CONTENTS: Final = {
    b"string": (b"GET",),
    b"list": (b"LRANGE", b"0", b"-1"),
    b"hash": (b"HGETALL",),
    b"set": (b"SMEMBERS",),
    b"zset": (b"ZRANGE", b"0", b"-1", b"WITHSCORES"),
    b"stream": (b"XRANGE", b"-", b"+"),
}
"""The command that reads the whole value of a key, for each key type."""
_ANY_ORDER: Final = {b"hash": Terms(pairs=True), b"set": Terms(unordered=True)}
_KEY_DIFFERS: Final = "it leaves a key behind that differs in"
LOOKED: Final = ("whether it exists", "its type", "its time to live", "its length")

Contents = tuple[str, str, Words, Reply, Reply]
"""A difference in stored data: key type, kind of difference, query, actual and expected reply."""
SAME: Final[Found] = ("", "")
EXCUSED: Final[Found] = ("", "excused")
MOST_REPAIRS: Final = 12
"""The number of known differences that are passed over in one reply."""
HANG_S: Final = 1.0
"""The seconds to wait for each reply of a server that is known to hang on one of them."""


def is_users(server: CommandServer) -> bool:
    """Return whether a server is the user's own."""
    return isinstance(server, NumberedConnections) and server.is_users


def is_confined(server: CommandServer) -> bool:
    """Return whether a server may receive only commands that keep to the keys of the checks."""
    return isinstance(server, NumberedConnections) and server.is_confined


def _lack(name: str, subject: CommandServer) -> None:
    """Stop generating a command that the subject does not know."""
    supported_commands.current().lack(name)
    if is_users(subject):
        leave_out(name)


def _only_reads(sent: SendableStep, *replies: Response) -> bool:
    """Return whether a step changes neither the data nor a transaction, whatever its reply is."""
    is_queued = any(one.reply == b"QUEUED" or one.closed for one in replies)
    return not (sent.command.writes or is_queued or sent.command.group == "transactions")


@dataclasses.dataclass(slots=True)
class Match:
    """The comparison of the subject with the oracle on one command sequence."""

    steps: Sequence[Step | SendableStep]
    pair: Pair
    subject: CommandServer
    short: bool
    prefix: bytes = b""
    """The prefix of all key names, on both servers."""
    known: frozenset[Found] = frozenset()
    """The differences to pass over, as long as both servers still hold the same data."""
    found: Found = SAME
    """The last difference, without the options or the command that its full name may have."""
    slow_ms: int = 0
    """The time that the last run of the sequence took on both servers together, in milliseconds."""
    is_named: bool = True
    """Whether the difference already has its final name, without a search for relevant options."""
    replies: dict[str, object] = dataclasses.field(default_factory=dict)
    """The `expected` and `actual` replies of the last difference, where it has them."""
    compared: tuple[Reply | Missing, Reply] | None = None
    """The subject's and the oracle's reply to the last command of the `story`, if they differ."""
    end: int | None = None
    """The number of steps up to the last difference, or None if it needs them all."""
    _query: Words = ()
    """The command that has revealed the last difference, if that is in the stored data."""
    _choices: Sequence[Choice] = ()
    """The behaviour that is unspecified after each step. It is computed only after a difference."""
    _passed: list[Found] = dataclasses.field(default_factory=list)
    """The known differences that the last comparison has passed over."""
    _responses: list[list[Response]] = dataclasses.field(default_factory=list)
    """The replies of the last run of the whole sequence."""
    _is_current: bool = False
    """Whether the servers hold the data that the whole sequence leaves."""

    def difference(self, *, last: bool = False) -> Found | None:
        """Run the sequence, and return the name and details of the first difference, or None.

        With `last`, the name also includes the responsible command and options, which take several
        more runs to find.
        """
        self._responses = self._play(self.steps)
        result = self._judged(last=last)
        if result is not None and self.found == SAME:  # it belongs to no single command
            self.found = ("", result[0])
        return result

    def story(self) -> list[Exchange | str]:
        """Return the steps up to the last difference, with the subject's replies."""
        responses = self._responses[1] if self._responses else []
        story = exchanges_of(self.steps[: self.end], responses)
        if self._query and self.compared:
            story.append(Exchange(self._query, self.compared[0]))
        return story

    def hanging_command(self) -> str:
        """Return the command that gets no reply if all are sent one by one, or else "".

        In a pipeline, a hang may also hold back the replies to earlier commands.
        """
        assert isinstance(self.subject, NumberedConnections), "only a process can be seen to hang"
        with contextlib.closing(self.subject.connect(HANG_S)) as talk:
            for end, sent in enumerate(self.steps, 1):
                if isinstance(sent, SendableStep) and not sent.waits:
                    try:
                        talk.ask(*dialog.at(sent.step.words, dialog.now()))
                    except Hung:
                        self.end = end
                        return sent.command.name
        return ""

    def hiding(self, familiar: frozenset[Found]) -> set[Found]:
        """Return the familiar differences that hide another one in the last run, if any do."""
        if self.found not in familiar:
            return set()
        self.known |= familiar
        is_hidden = self._judged(last=False) is not None and self.found not in (SAME, *familiar)
        return set(self._passed) if is_hidden else set()

    def _judged(self, *, last: bool) -> Found | None:
        """Compare the replies of the last run, and then the data that it has left."""
        self.replies, self.found, self.is_named = {}, SAME, True
        self.compared, self.end, self._query = None, None, ()
        self._passed.clear()
        theirs, mine = self._responses
        queues: dict[int, list[SendableStep]] = {}
        writes: list[int] = []
        for index, (sent, response, right) in enumerate(zip(self.steps, mine, theirs, strict=True)):
            if not isinstance(sent, SendableStep) or response.given_up:
                continue
            name = sent.command.name
            if is_unknown(response.reply):
                _lack(name, self.subject)
                return None
            queue = queues.setdefault(sent.step.speaker, [])
            if response.trouble or response.closed:
                what, last_words = self.subject.examine()
                if what:
                    return self._deadly(what, last_words)
            manner = manner_of(response, right) if self.short else ""
            if manner:
                self._record(index, of_keys=False)
                return f"agree: {manner}", compared_at(sent.step)
            found = self._compared(index, queue, writes)
            if found == EXCUSED:
                return None  # from here on, the two servers may be in different states
            items = queue if name == "EXEC" else [sent]
            if found != SAME and (response.trouble or not self._choice(index).covers(items)):
                self._record(index, of_keys=found[1].startswith(_KEY_DIFFERS))
                return self._name(index, found, last=last), compared_at(sent.step)
            if right.reply == b"QUEUED" and isinstance(right.reply, Line):
                queue.append(sent)
            elif name in ("EXEC", "DISCARD"):
                queue.clear()
        if writes or any(response.given_up for response in mine):
            return None
        return self._left_behind(last=last) or (self._of_the_next() if self.short else None)

    def _record(self, index: int, *, of_keys: bool) -> None:
        """Keep the differing replies of a step, or those that show the keys that it wrote."""
        right, response = (replies[index] for replies in self._responses)
        self.replies = replies_of(response, right, of_keys=of_keys)
        self.end = index + 1
        look = self._differing_look(response, right) if of_keys else None
        if look is None:
            self.compared = reply_of(response), right.reply
        else:
            self._query = response.look_at(look)
            self.compared = response.looks[look], right.looks[look]

    def _compared(self, index: int, queue: Sequence[SendableStep], writes: list[int]) -> Found:
        """Return the difference at a step, or `EXCUSED` if later steps cannot be compared.

        `writes` collects the writes that had a known difference in their reply.
        """
        sent, before = cast("SendableStep", self.steps[index]), len(self._passed)
        right, response = self._responses[0][index], self._responses[1][index]
        found = self._of_step(sent, response, right, queue)
        passed = self._passed[before:]
        self._count(sent, response, found, is_passed=bool(passed))
        if found in self.known or (found == SAME and response.closed):
            return EXCUSED
        if _only_reads(sent, response, right):
            found = SAME if found == EXCUSED else found
        elif passed and Refusal in (type(response.reply), type(right.reply)):
            return EXCUSED
        elif not all(is_of_type(what) for _, what in passed):
            writes.append(index)
        return EXCUSED if found not in (SAME, EXCUSED) and self._has_diverged(writes) else found

    def _count(
        self, sent: SendableStep, response: Response, found: Found, *, is_passed: bool
    ) -> None:
        """Record a reply as coverage, and as evidence of the arguments that known bugs need."""
        name, offered = sent.command.name, supported_commands.current()
        for option in (
            b"",
            *(offered.options(sent.command).keys() & sent.step.words),
        ):
            custom_coverage.reach(name, option, kind(response.reply), bool(response.reply))
        is_known = is_passed or offered.known.confirmed[found] > 0
        offered.known.count(name, sent.step.words, is_known=is_known)

    def _has_diverged(self, writes: Sequence[int]) -> bool:
        """Return whether a write with a known difference in its reply has also left wrong data.

        Any later difference may then have the same cause.
        """
        for index in writes:
            steps = self.steps[: index + 1]
            theirs, mine = self._play(steps)
            if self._of_looks(mine[index], theirs[index]) or self._contents(steps):
                return True
        return False

    def _name(self, index: int, found: Found, *, last: bool) -> str:
        """Return the name of the difference at a step. With `last`, add the options it needs."""
        sent, offered = cast("SendableStep", self.steps[index]), supported_commands.current()
        right, response = (replies[index] for replies in self._responses)
        is_plain = response.trouble or Refusal in (type(response.reply), type(right.reply))
        words = frozenset(map(bytes.upper, sent.step.words))
        key = (found, words.intersection(offered.options(sent.command)))
        self.found, self.is_named = found, bool(is_plain) or not needed_options.has_options(sent)
        if resource.every > 1 and not last and key in offered.known.names and not self.is_named:
            self.is_named = True
            return offered.known.names[key]

        def differs(other: SendableStep) -> bool:
            if not self._may_send(other):
                return False
            theirs, mine = self._play([*self.steps[:index], other, *self.steps[index + 1 :]])
            return self._of_step(other, mine[index], theirs[index], ()) == found

        options = needed_options.needed(sent, differs) if last and not self.is_named else []
        offered.reported[found[0]] += last
        name = f"agree: {' '.join([found[0], *options])}: {found[1]}"
        if last:
            offered.known.names[key] = name
        return name

    def _may_send(self, sent: SendableStep) -> bool:
        """Return whether the safety filters allow a modified step to be sent unchanged."""
        passed = sendable([sent.step], supported_commands.current().commands)
        if is_confined(self.subject):
            passed = confine(passed, self.pair.judge)[0]
        return sent in passed

    @property
    def _sets(self) -> bool:
        """Whether a key may hold a set, which only commands of the set group create."""
        return any(
            isinstance(one, SendableStep) and one.command.group == "set" for one in self.steps
        )

    @property
    def _claimed(self) -> bool:
        """Whether a command in the sequence sets a group's ENTRIESREAD."""
        return any(isinstance(one, SendableStep) and claims(one.step.words) for one in self.steps)

    def _play(self, steps: Sequence[Step | SendableStep]) -> list[list[Response]]:
        """Run the steps on both emptied servers.

        Return the oracle's replies, then the subject's.
        """
        plain = [step.step if isinstance(step, SendableStep) else step for step in steps]
        now_s = dialog.now()
        played = []
        self._is_current = steps is self.steps
        began_s = time.monotonic()
        for server in (self.pair.judge, self.subject):
            server.clear()
            player = SequenceSender(server, self.pair.writes, self.pair.blocks, now_s, self.prefix)
            played.append(player.play(plain))
        self.slow_ms = int(1000 * (time.monotonic() - began_s))
        return played

    def _deadly(self, what: str, last_words: str) -> Found:
        """Find the command that crashes or hangs the server, and return the finding.

        Commands are pipelined, so earlier replies may be lost too. This replays ever longer
        prefixes of the sequence.
        """
        for end, sent in enumerate(self.steps, 1):
            if isinstance(sent, SendableStep):
                self._play(self.steps[:end])
                again, words = self.subject.examine()
                if again:
                    self.end = end
                    line = dialog.line(sent.step).decode("latin-1")
                    return (
                        f"agree: {sent.command.name}: the server {again}",
                        f"{line}; {words}",
                    )
        return f"agree: the server {what}", last_words

    def _of_step(
        self, sent: SendableStep, response: Response, right: Response, queue: Sequence[SendableStep]
    ) -> Found:
        """Return the difference in one step's reply or in the keys that it wrote, or `SAME`."""
        name = sent.command.name
        if response.trouble:
            return name, response.trouble
        found = self._of_replies(sent, response.reply, right.reply, queue)
        if found != SAME:
            return found
        what = self._of_looks(response, right)
        return (name, what) if what else SAME

    def _of_looks(self, response: Response, right: Response) -> str:
        """Return the difference in the keys that a step wrote, or an empty string."""
        index = self._differing_look(response, right)
        return "" if index is None else f"{_KEY_DIFFERS} {LOOKED[index % len(LOOKED)]}"

    def _differing_look(self, response: Response, right: Response) -> int | None:
        for index, (mine, theirs) in enumerate(zip(response.looks, right.looks, strict=False)):
            look = index % (len(LOOKS) + 1)
            terms = Terms(slack=2 + self.slow_ms) if LOOKED[look] == "its time to live" else PLAIN
            if not is_unknown(mine) and difference(mine, theirs, terms):
                is_hlen = look == len(LOOKS) and b"hash" in right.looks[index - look : index]
                if is_hlen and ENDED_FIELDS.excuses(self.steps):
                    continue
                return index
        return None

    def _of_replies(
        self, sent: SendableStep, mine: Reply, theirs: Reply, queue: Sequence[SendableStep]
    ) -> Found:
        """Compare two replies. For EXEC, return the first queued command whose replies differ."""
        if (
            sent.command.name == "EXEC"
            and isinstance(mine, list)
            and isinstance(theirs, list)
            and len(mine) == len(theirs) == len(queue)
        ):
            for inner, one, other in zip(queue, mine, theirs, strict=True):
                found = self._of_replies(inner, one, other, ())
                if found != SAME:
                    return found
            return SAME
        words = sent.step.words
        if (
            mine is DISCONNECTED
            and not isinstance(theirs, Refusal)
            and needed_options.has_options(sent)
        ):
            leave_out(f"some options of {sent.command.name}")  # that is how this server rejects
            return EXCUSED
        terms = terms_of(sent.command, words, self.slow_ms, sets=self._sets)
        what, mine = self._unknown(sent.command.name, mine, theirs, terms)
        if not what or (sent.command.name == "HLEN" and ENDED_FIELDS.excuses(self.steps)):
            return SAME
        return (
            EXCUSED
            if is_excused(words, mine, theirs, claimed=self._claimed)
            else (sent.command.name, what)
        )

    def _unknown(self, name: str, mine: Reply, theirs: Reply, terms: Terms) -> tuple[str, Reply]:
        """Return the first difference that is not known, and the reply without the known ones."""
        for _ in range(MOST_REPAIRS):
            what = difference(mine, theirs, terms)
            if (name, what) not in self.known:
                return what, mine
            self._passed.append((name, what))
            mine = repaired(mine, theirs, terms)
        return "", theirs

    def _left_behind(self, *, last: bool) -> Found | None:
        """Compare the final contents of all keys, and return the difference or None.

        With `last`, the name includes the command that caused the difference.
        """
        if not self._is_current:
            self._play(self.steps)
        found = self._contents(self.steps)
        if found is not None and self._choice(-1).keys:
            self._play(self.steps)
            found = self._contents(self.steps)
        if found is None:
            return None
        name = ""
        self.found, self.is_named = (found[0], found[1]), False
        if last and (first := self._first_write()) is not None:
            sent, found = first
            name = f"{sent.command.name}: "
            supported_commands.current().reported[sent.command.name] += 1
            supported_commands.current().known.count(
                sent.command.name, sent.step.words, is_known=True
            )
        type_, what, self._query, mine, theirs = found
        self.compared = mine, theirs
        details = compared_at(dialog.Send(self._query))
        self.replies = {"expected": theirs, "actual": mine}
        return f"agree: {name}it leaves a {type_} behind: {what}", details

    def _first_write(self) -> tuple[SendableStep, Contents] | None:
        """Bisect for the write command after which the contents first differ.

        Return its step and the difference, or None if no prefix that ends in a write shows one.
        """
        ends = [
            (end, sent)
            for end, sent in enumerate(self.steps, 1)
            if isinstance(sent, SendableStep) and sent.command.writes
        ]
        low, high = 0, len(ends) - 1
        found = None
        while low <= high:
            middle = (low + high) // 2
            steps = self.steps[: ends[middle][0]]
            self._play(steps)
            different = self._contents(steps)
            if different is None:
                low = middle + 1
            else:
                found, high = (ends[middle][1], different), middle - 1
        return found

    def _choice(self, index: int) -> Choice:
        """Return the behaviour that is unspecified after the step at `index`."""
        self._choices = self._choices or choices(self.steps, self._members)
        return self._choices[index]

    def _members(self, steps: Sequence[Step | SendableStep], name: bytes) -> Reply:
        """Run the steps, and return the members and scores of a sorted set on the oracle."""
        self._play(steps)
        return self.pair.judge.ask(b"ZRANGE", self.prefix + name, b"0", b"-1", b"WITHSCORES")

    def _contents(self, steps: Sequence[Step | SendableStep]) -> Contents | None:
        """Return the first difference in the contents of a key, skipping unspecified contents."""
        names = {name for sent in steps if isinstance(sent, SendableStep) for name in keys_of(sent)}
        free = self._choices[-1].keys if self._choices else frozenset()
        for name in sorted(names - free):
            key = self.prefix + name
            type_ = self.pair.judge.ask(b"TYPE", key)
            if not isinstance(type_, Line) or type_ not in CONTENTS:
                continue
            command, *rest = CONTENTS[type_]
            queries = [((command, key, *rest), _ANY_ORDER.get(bytes(type_), PLAIN))]
            if type_ == b"stream":
                queries.append(((b"XINFO", b"GROUPS", key), PLAIN))
            elif type_ == b"hash" and supported_commands.current().has((b"HTTL",)):
                ends = (b"HTTL", key, b"FIELDS", b"%d" % len(FEW), *FEW)
                queries.append((ends, Terms(slack=2 + self.slow_ms // 1000)))
            for question, terms in queries:
                mine, theirs = self.subject.ask(*question), self.pair.judge.ask(*question)
                if is_unknown(mine):
                    continue
                what, mine = self._unknown(type_.decode(), mine, theirs, terms)
                if what and not is_excused(question, mine, theirs, claimed=self._claimed):
                    shown = tuple(name if word == key else word for word in question)
                    return type_.decode(), what, shown, mine, theirs
        return None

    def _of_the_next(self) -> Found | None:
        """Return a finding if the server rejects a new client after another has disconnected."""
        self.subject.hang_up(1)
        try:
            talk = self.subject.talk(1)
            talk.send(encode((b"DEL", key_prefix()) if is_users(self.subject) else (b"PING",)))
            talk.read()
        except (Closed, Hung) as error:
            self.subject.hang_up(1)
            return "agree: a client is turned away behind one that left", repr(error)
        return None
