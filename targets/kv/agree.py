"""The `agree` check: a server sends the same replies and stores the same data as the oracle.

The oracle (`judge` in the code) is a private Valkey server. A difference counts only if it repeats
on every replay, because the two servers run at different times and a busy machine may delay either.
"""

from __future__ import annotations

import contextlib
import dataclasses
import time
import zlib
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv import culprits, dialog, repertoire
from fuzzfarm.targets.kv.adapted import DISCONNECTED
from fuzzfarm.targets.kv.choices import Choice, choices, keys_of
from fuzzfarm.targets.kv.commands import Command
from fuzzfarm.targets.kv.compare import PLAIN, Terms, difference, kind
from fuzzfarm.targets.kv.confined import confine
from fuzzfarm.targets.kv.dialog import Step
from fuzzfarm.targets.kv.differences import ENDED_FIELDS, claims, is_excused, terms_of
from fuzzfarm.targets.kv.findings import compared_at, manner_of, replies_of
from fuzzfarm.targets.kv.play import LOOKS, Heard, Player, Server
from fuzzfarm.targets.kv.prefix import key_prefix
from fuzzfarm.targets.kv.sendable import Said, sendable
from fuzzfarm.targets.kv.servers import Pair, watched
from fuzzfarm.targets.kv.shared import Shared
from fuzzfarm.targets.kv.speakers import Speakers, dialect_of
from fuzzfarm.targets.kv.talk import Closed, Hung, Line, Refusal, Reply, encode, is_unknown
from fuzzfarm.targets.kv.values import FEW
from fuzzfarm.targets.kv.wording import violation
from fuzzfarm.targets.toolkit import custom_coverage, resource
from fuzzfarm.targets.toolkit.leftovers import cleaning
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.remarks import leave_out

AGAIN: Final = 2
"""The number of replays in which a difference must repeat."""
FAMILIAR: Final = 3
"""The number of inputs that must confirm a difference before a worker stops replaying it."""
RARELY: Final = 8
"""One in this many short inputs is sent to an in-process subject over TCP instead."""
NETWORK_SHARE: Final = 0.25
"""The time that may be spent on inputs over TCP, as a share of the time for all other inputs."""
ALONE: Final = 2
"""The maximum number of commands in an input for which a defect of every reply is reported.

In longer inputs, such a defect would hide other bugs.
"""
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

Contents = tuple[str, str, str, Reply, Reply]
"""A difference in stored data: key type, kind of difference, details, actual and expected reply."""
Found = tuple[str, str]
"""A difference at one step: the name of the command and the kind of difference."""
SAME: Final[Found] = ("", "")
EXCUSED: Final[Found] = ("", "excused")


def check(data: bytes, pair: Pair) -> None:
    """Raise Violation if the subject repeatedly behaves differently from the oracle on `data`."""
    known: Mapping[str, Command] = {}
    with watched(pair.judge, pair.subject):  # the first call queries both servers
        known = repertoire.current().commands
    if not known:  # the execution has been counted as untested
        return
    if not _is_users(pair.subject):
        _check(data, dialog.parse(data), pair)
        return
    # The rest of an input is tested without the commands that the server turns out to lack.
    lacks, before = repertoire.current().lacks, -1
    while len(lacks) > before:
        before = len(lacks)
        _check(data, [step for step in dialog.parse(data) if _is_supported(step, pair)], pair)


def _is_users(server: Server) -> bool:
    return isinstance(server, Speakers) and server.is_users


def _is_confined(server: Server) -> bool:
    return isinstance(server, Speakers) and server.is_confined


def _lack(name: str, subject: Server) -> None:
    """Stop generating a command that the subject does not know."""
    repertoire.current().lack(name)
    if _is_users(subject):
        leave_out(name)


def _is_supported(step: Step, pair: Pair) -> bool:
    """Return whether the subject supports a step, as far as is known."""
    if not isinstance(step, dialog.Send):
        return True
    return repertoire.current().has(step.words) and dialect_of(pair.subject).takes(step.words)


def _check(data: bytes, parsed: Sequence[Step], pair: Pair) -> None:
    known = repertoire.current().commands
    steps = [step for step in sendable(parsed, known) if not _is_too_new(step)]
    said = [step for step in steps if isinstance(step, Said)]
    short = len(said) <= ALONE
    waits = _speakers(said) > 1 and any(one.waits for one in said)
    if waits and pair.networked is None:  # in-process clients cannot run while one blocks
        steps = [step for step in steps if not (isinstance(step, Said) and step.waits)]
    for subject in _places(pair, data, short=short, waits=waits):
        began_s = time.monotonic()
        tidy = cleaning(subject.rest) if isinstance(subject, Shared) else contextlib.nullcontext()
        try:
            with tidy, watched(pair.judge, subject):
                _compare(data, steps, pair, subject, short=short and subject is pair.networked)
        finally:
            pair.played_s[subject is pair.networked] += time.monotonic() - began_s


def _is_too_new(step: Step | Said) -> bool:
    """Return whether a step has an option that is newer than the subject.

    Such steps occur because all subjects share one corpus.
    """
    if not isinstance(step, Said):
        return False
    options = repertoire.current().options(step.command)
    return not all(options.get(word.upper(), True) for word in step.step.words[2:])


def _places(pair: Pair, data: bytes, *, short: bool, waits: bool) -> list[Server]:
    """Return the forms of the subject to which the input is sent: in-process, over TCP, or both.

    The in-process form can be a hundred times as fast. While fuzzing, TCP is therefore used only
    for inputs with blocking clients and for some short inputs. A replay sends a short input to both
    forms. Once TCP has used its share of the time, an input with blocking clients is sent nowhere.
    """
    if pair.networked is None or pair.networked is pair.subject:
        return [pair.subject]
    is_timed = resource.every > 1 and not resource.steady
    if is_timed and pair.played_s[True] > NETWORK_SHARE * pair.played_s[False] + 1.0:
        return [] if waits else [pair.subject]
    if waits:
        return [pair.networked]
    if short and resource.every <= 1:
        return [pair.networked, pair.subject]
    return [pair.networked if short and not zlib.crc32(data) % RARELY else pair.subject]


def _compare(
    data: bytes, steps: Sequence[Step | Said], pair: Pair, subject: Server, *, short: bool
) -> None:
    prefix, load_bytes = b"", 0
    if _is_confined(subject):
        steps, load_bytes = confine(steps, pair.judge)
    if isinstance(subject, Shared):
        subject.admit(load_bytes, data)
        prefix = subject.prefix
    note(
        "sent over TCP" if subject is pair.networked else "sent in-process",
        lambda: dialog.write(step.step if isinstance(step, Said) else step for step in steps),
    )
    match = Match(steps, pair, subject, short, prefix)
    confirmed = repertoire.current().confirmed
    found = match.difference()
    for left in reversed(range(AGAIN)):
        if found is None:
            return
        if resource.every > 1 and match.is_named and confirmed[found[0]] >= FAMILIAR:
            break
        found = match.difference(last=not left)
    if found is not None:
        confirmed[found[0]] += 1
        # The name becomes the crash ID, and it may quote a key from a malformed reply.
        name = found[0].replace(prefix.decode(), "") if prefix else found[0]
        raise violation(name, found[1], **match.replies)


def _speakers(said: Sequence[Said]) -> int:
    return len({one.step.speaker for one in said})


@dataclasses.dataclass(slots=True)
class Match:
    """The comparison of the subject with the oracle on one command sequence."""

    steps: Sequence[Step | Said]
    pair: Pair
    subject: Server
    short: bool
    prefix: bytes = b""
    """The prefix of all key names, on both servers."""
    slow_ms: int = 0
    """The time that the last run of the sequence took on both servers together, in milliseconds."""
    is_named: bool = True
    """Whether the difference already has its final name, without a search for relevant options."""
    replies: dict[str, object] = dataclasses.field(default_factory=dict)
    """The `expected` and `actual` replies of the last difference, where it has them."""
    _choices: Sequence[Choice] = ()
    """The behaviour that is unspecified after each step. It is computed only after a difference."""

    def difference(self, *, last: bool = False) -> Found | None:
        """Run the sequence, and return the name and details of the first difference, or None.

        With `last`, the name also includes the responsible command and options, which take several
        more runs to find.
        """
        self.replies = {}
        theirs, mine = self._play(self.steps)
        queues: dict[int, list[Said]] = {}
        for place, (said, heard, right) in enumerate(zip(self.steps, mine, theirs, strict=True)):
            if not isinstance(said, Said) or heard.given_up:
                continue
            name = said.command.name
            if is_unknown(heard.reply):
                _lack(name, self.subject)
                return None
            queue = queues.setdefault(said.step.speaker, [])
            if heard.trouble or heard.closed:
                what, last_words = self.subject.examine()
                if what:
                    return self._deadly(what, last_words)
            manner = manner_of(heard, right) if self.short else ""
            if manner:
                self.replies = replies_of(heard, right)
                return f"agree: {manner}", compared_at(said.step)
            found = self._of_step(said, heard, right, queue)
            options = repertoire.current().options(said.command).keys() & said.step.words
            for option in (b"", *options):
                custom_coverage.reach(name, option, kind(heard.reply), bool(heard.reply))
            if found == EXCUSED or (found == SAME and heard.closed):
                return None  # from here on, the two servers may be in different states
            told = queue if name == "EXEC" else [said]
            if found != SAME and (heard.trouble or not self._choice(place).covers(told)):
                is_plain = heard.trouble or Refusal in (type(heard.reply), type(right.reply))
                self.is_named = bool(is_plain) or not culprits.has_options(said)
                self.replies = replies_of(heard, right, of_keys=found[1].startswith(_KEY_DIFFERS))
                return self._name(said, place, found, last=last), compared_at(said.step)
            if right.reply == b"QUEUED" and isinstance(right.reply, Line):
                queue.append(said)
            elif name in ("EXEC", "DISCARD"):
                queue.clear()
        if any(heard.given_up for heard in mine):
            return None
        return self._left_behind(last=last) or (self._of_the_next() if self.short else None)

    def _name(self, said: Said, place: int, found: Found, *, last: bool) -> str:
        """Return the name of the difference at a step. With `last`, add the options it needs."""

        def differs(other: Said) -> bool:
            if not self._may_send(other):
                return False
            theirs, mine = self._play([*self.steps[:place], other, *self.steps[place + 1 :]])
            return self._of_step(other, mine[place], theirs[place], ()) == found

        options = culprits.needed(said, differs) if last and not self.is_named else []
        repertoire.current().told[found[0]] += last
        return f"agree: {' '.join([found[0], *options])}: {found[1]}"

    def _may_send(self, said: Said) -> bool:
        """Return whether the safety filters allow a modified step to be sent unchanged."""
        passed = sendable([said.step], repertoire.current().commands)
        if _is_confined(self.subject):
            passed = confine(passed, self.pair.judge)[0]
        return said in passed

    @property
    def _sets(self) -> bool:
        """Whether a key may hold a set, which only commands of the set group create."""
        return any(isinstance(one, Said) and one.command.group == "set" for one in self.steps)

    @property
    def _claimed(self) -> bool:
        """Whether a command in the sequence sets a group's ENTRIESREAD."""
        return any(isinstance(one, Said) and claims(one.step.words) for one in self.steps)

    def _play(self, steps: Sequence[Step | Said]) -> list[list[Heard]]:
        """Run the steps on both emptied servers.

        Return the oracle's replies, then the subject's.
        """
        plain = [step.step if isinstance(step, Said) else step for step in steps]
        now_s = dialog.now()
        played = []
        began_s = time.monotonic()
        for server in (self.pair.judge, self.subject):
            server.clear()
            player = Player(server, self.pair.writes, self.pair.blocks, now_s, self.prefix)
            played.append(player.play(plain))
        self.slow_ms = int(1000 * (time.monotonic() - began_s))
        return played

    def _deadly(self, what: str, last_words: str) -> Found:
        """Find the command that crashes or hangs the server, and return the finding.

        Commands are pipelined, so earlier replies may be lost too. This replays ever longer
        prefixes of the sequence.
        """
        for end, said in enumerate(self.steps, 1):
            if isinstance(said, Said):
                self._play(self.steps[:end])
                again, words = self.subject.examine()
                if again:
                    line = dialog.line(said.step).decode("latin-1")
                    return f"agree: {said.command.name}: the server {again}", f"{line}; {words}"
        return f"agree: the server {what}", last_words

    def _of_step(self, said: Said, heard: Heard, right: Heard, queue: Sequence[Said]) -> Found:
        """Return the difference in one step's reply or in the keys that it wrote, or `SAME`."""
        name = said.command.name
        if heard.trouble:
            return name, heard.trouble
        found = self._of_replies(said, heard.reply, right.reply, queue)
        if found != SAME:
            return found
        for place, (mine, theirs) in enumerate(zip(heard.looks, right.looks, strict=False)):
            look = place % (len(LOOKS) + 1)
            terms = Terms(slack=2 + self.slow_ms) if LOOKED[look] == "its time to live" else PLAIN
            if not is_unknown(mine) and difference(mine, theirs, terms):
                is_hlen = look == len(LOOKS) and b"hash" in right.looks[place - look : place]
                if is_hlen and ENDED_FIELDS.excuses(self.steps):
                    continue
                return name, f"{_KEY_DIFFERS} {LOOKED[look]}"
        return SAME

    def _of_replies(self, said: Said, mine: Reply, theirs: Reply, queue: Sequence[Said]) -> Found:
        """Compare two replies. For EXEC, return the first queued command whose replies differ."""
        if (
            said.command.name == "EXEC"
            and isinstance(mine, list)
            and isinstance(theirs, list)
            and len(mine) == len(theirs) == len(queue)
        ):
            for inner, one, other in zip(queue, mine, theirs, strict=True):
                found = self._of_replies(inner, one, other, ())
                if found != SAME:
                    return found
            return SAME
        words = said.step.words
        if mine is DISCONNECTED and not isinstance(theirs, Refusal) and culprits.has_options(said):
            leave_out(f"some options of {said.command.name}")  # that is how this server rejects
            return EXCUSED
        what = difference(
            mine, theirs, terms_of(said.command, words, self.slow_ms, sets=self._sets)
        )
        if not what or (said.command.name == "HLEN" and ENDED_FIELDS.excuses(self.steps)):
            return SAME
        return (
            EXCUSED
            if is_excused(words, mine, theirs, claimed=self._claimed)
            else (said.command.name, what)
        )

    def _left_behind(self, *, last: bool) -> Found | None:
        """Compare the final contents of all keys, and return the difference or None.

        With `last`, the name includes the command that caused the difference.
        """
        if self._choices:
            self._play(self.steps)  # computing the choices ran only some of the steps
        found = self._contents(self.steps)
        if found is not None and self._choice(-1).keys:
            self._play(self.steps)
            found = self._contents(self.steps)
        if found is None:
            return None
        name = ""
        if last and (first := self._first_write()) is not None:
            command, found = first
            name = f"{command}: "
            repertoire.current().told[command] += 1
        type_, what, details, mine, theirs = found
        self.replies = {"expected": theirs, "actual": mine}
        return f"agree: {name}it leaves a {type_} behind: {what}", details

    def _first_write(self) -> tuple[str, Contents] | None:
        """Bisect for the write command after which the contents first differ.

        Return its name and the difference, or None if no prefix that ends in a write shows one.
        """
        ends = [
            (end, said.command.name)
            for end, said in enumerate(self.steps, 1)
            if isinstance(said, Said) and said.command.writes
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

    def _choice(self, place: int) -> Choice:
        """Return the behaviour that is unspecified after the step at index `place`."""
        self._choices = self._choices or choices(self.steps, self._members)
        return self._choices[place]

    def _members(self, steps: Sequence[Step | Said], name: bytes) -> Reply:
        """Run the steps, and return the members and scores of a sorted set on the oracle."""
        self._play(steps)
        return self.pair.judge.ask(b"ZRANGE", self.prefix + name, b"0", b"-1", b"WITHSCORES")

    def _contents(self, steps: Sequence[Step | Said]) -> Contents | None:
        """Return the first difference in the contents of a key, skipping unspecified contents."""
        names = {name for said in steps if isinstance(said, Said) for name in keys_of(said)}
        free = self._choices[-1].keys if self._choices else frozenset()
        for name in sorted(names - free):
            key = self.prefix + name
            type_ = self.pair.judge.ask(b"TYPE", key)
            if not isinstance(type_, Line) or type_ not in CONTENTS:
                continue
            command, *rest = CONTENTS[type_]
            asked = [((command, key, *rest), _ANY_ORDER.get(bytes(type_), PLAIN))]
            if type_ == b"stream":
                asked.append(((b"XINFO", b"GROUPS", key), PLAIN))
            elif type_ == b"hash" and repertoire.current().has((b"HTTL",)):
                ends = (b"HTTL", key, b"FIELDS", b"%d" % len(FEW), *FEW)
                asked.append((ends, Terms(slack=2 + self.slow_ms // 1000)))
            for question, terms in asked:
                mine, theirs = self.subject.ask(*question), self.pair.judge.ask(*question)
                if is_unknown(mine):
                    continue
                what = difference(mine, theirs, terms)
                if what and not is_excused(question, mine, theirs, claimed=self._claimed):
                    shown = tuple(name if word == key else word for word in question)
                    return type_.decode(), what, compared_at(dialog.Send(shown)), mine, theirs
        return None

    def _of_the_next(self) -> Found | None:
        """Return a finding if the server rejects a new client after another has disconnected."""
        self.subject.hang_up(1)
        try:
            talk = self.subject.talk(1)
            talk.send(encode((b"DEL", key_prefix()) if _is_users(self.subject) else (b"PING",)))
            talk.read()
        except (Closed, Hung) as error:
            self.subject.hang_up(1)
            return "agree: a client is turned away behind one that left", repr(error)
        return None
