"""The check `agree`: a server answers like the judge, and leaves the same behind.

A difference counts when it shows again each time: time passes differently for two servers, and a
busy machine may hold up one of them.
"""

from __future__ import annotations

import contextlib
import dataclasses
import time
import zlib
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv import culprits, dialog, repertoire
from fuzzfarm.targets.kv.choices import Choice, choices, keys_of
from fuzzfarm.targets.kv.commands import Command
from fuzzfarm.targets.kv.compare import PLAIN, Terms, difference, kind
from fuzzfarm.targets.kv.confined import confine
from fuzzfarm.targets.kv.dialog import Step
from fuzzfarm.targets.kv.differences import ENDED_FIELDS, claims, is_excused, terms_of
from fuzzfarm.targets.kv.play import LOOKS, Heard, Player, Server
from fuzzfarm.targets.kv.sendable import Said, sendable
from fuzzfarm.targets.kv.servers import Pair, watched
from fuzzfarm.targets.kv.shared import Shared
from fuzzfarm.targets.kv.talk import UNKNOWN, Closed, Hung, Line, Refusal, Reply, encode
from fuzzfarm.targets.kv.values import FEW
from fuzzfarm.targets.toolkit import custom_coverage, resource
from fuzzfarm.targets.toolkit.leftovers import cleaning
from fuzzfarm.targets.toolkit.oracles import Violation

AGAIN: Final = 2
"""Number of times that a difference has to show again."""
FAMILIAR: Final = 3
"""Number of dialogs that showed a difference again, after which a worker believes it at once."""
RARELY: Final = 8
"""One of so many short dialogs is played to a fake over its network."""
NETWORK_SHARE: Final = 0.25
"""Seconds that dialogs over that network may take for each second of all others."""
ALONE: Final = 2
"""Commands of the longest dialog in which a defect of every reply is told: it would hide others."""
CONTENTS: Final = {
    b"string": (b"GET",),
    b"list": (b"LRANGE", b"0", b"-1"),
    b"hash": (b"HGETALL",),
    b"set": (b"SMEMBERS",),
    b"zset": (b"ZRANGE", b"0", b"-1", b"WITHSCORES"),
    b"stream": (b"XRANGE", b"-", b"+"),
}
"""Type of a key → the command that tells all that it holds."""
_LACKS: Final = (UNKNOWN, b"ERR unknown subcommand")
_ANY_ORDER: Final = {b"hash": Terms(pairs=True), b"set": Terms(unordered=True)}
LOOKED: Final = ("whether it exists", "its type", "its time to live", "its length")

Contents = tuple[str, str, str]
"""Type of a key, how its contents differ, and the details."""
Found = tuple[str, str]
"""Name of a command, and what is wrong with it."""
SAME: Final[Found] = ("", "")
EXCUSED: Final[Found] = ("", "excused")


def check(data: bytes, pair: Pair) -> None:
    """Violation when the subject does not do what the judge does, each time that it is tried."""
    known: Mapping[str, Command] = {}
    with watched(pair.judge, pair.subject):  # they are asked for what is known of them
        known = repertoire.current().commands
    if not known:  # the execution was counted as untested
        return
    steps = [step for step in sendable(dialog.parse(data), known) if not _is_too_new(step)]
    said = [step for step in steps if isinstance(step, Said)]
    short = len(said) <= ALONE
    waits = _speakers(said) > 1 and any(one.waits for one in said)
    if waits and pair.networked is None:  # nobody can speak while another one waits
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
    """Whether a step has an option that came after the subject: all subjects share one corpus."""
    if not isinstance(step, Said):
        return False
    options = repertoire.current().options(step.command)
    return not all(options.get(word.upper(), True) for word in step.step.words[2:])


def _places(pair: Pair, data: bytes, *, short: bool, waits: bool) -> list[Server]:
    """The forms of the subject that a dialog is played to. A fake may be a hundred times as fast
    without its network, which hears only what needs it and a part of the short dialogs, unless one
    is looked at alone."""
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
    prefix = b""
    if isinstance(subject, Shared):
        steps, load_bytes = confine(steps, pair.judge)
        subject.admit(load_bytes, data)
        prefix = subject.prefix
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
        # The name becomes the crash ID, and a malformed reply in it may quote a key.
        name = found[0].replace(prefix.decode(), "") if prefix else found[0]
        raise Violation(name, found[1])


def _speakers(said: Sequence[Said]) -> int:
    return len({one.step.speaker for one in said})


@dataclasses.dataclass(slots=True)
class Match:
    """One dialog, and the two servers that it is played to."""

    steps: Sequence[Step | Said]
    pair: Pair
    subject: Server
    short: bool
    prefix: bytes = b""
    """Prefix of the names of its keys, on both."""
    slow_ms: int = 0
    """Milliseconds that both took together for the dialog."""
    is_named: bool = True
    """Whether the first play gives a difference its whole name."""
    _choices: Sequence[Choice] = ()
    """What was left to the server after each step; asked when something differs."""

    def difference(self, *, last: bool = False) -> Found | None:
        """The name of the first difference, and its details. The `last` time, that name is also
        that of the command which left something else behind: it takes several plays to find."""
        theirs, mine = self._play(self.steps)
        queues: dict[int, list[Said]] = {}
        for place, (said, heard, right) in enumerate(zip(self.steps, mine, theirs, strict=True)):
            if not isinstance(said, Said) or heard.given_up:
                continue
            name = said.command.name
            if isinstance(heard.reply, Refusal) and heard.reply.startswith(_LACKS):
                repertoire.current().lack(name)
                return None
            queue = queues.setdefault(said.step.speaker, [])
            if heard.trouble or heard.closed:
                what, last_words = self.subject.examine()
                if what:
                    return self._deadly(what, last_words)
            manner = _manner(heard, right) if self.short else ""
            if manner:
                return f"agree: {manner}", _told(said, heard, right)
            found = self._of_step(said, heard, right, queue)
            options = repertoire.current().options(said.command).keys() & said.step.words
            for option in (b"", *options):
                custom_coverage.reach(name, option, kind(heard.reply), bool(heard.reply))
            if found == EXCUSED or (found == SAME and heard.closed):
                return None  # from here on they hold, or know, different things
            told = queue if name == "EXEC" else [said]
            if found != SAME and (heard.trouble or not self._choice(place).covers(told)):
                is_plain = heard.trouble or Refusal in (type(heard.reply), type(right.reply))
                self.is_named = bool(is_plain) or not culprits.has_options(said)
                return self._name(said, place, found, last=last), _told(said, heard, right)
            if right.reply == b"QUEUED" and isinstance(right.reply, Line):
                queue.append(said)
            elif name in ("EXEC", "DISCARD"):
                queue.clear()
        if any(heard.given_up for heard in mine):
            return None
        return self._left_behind(last=last) or (self._of_the_next() if self.short else None)

    def _name(self, said: Said, place: int, found: Found, *, last: bool) -> str:
        """Name of the difference at a step; the `last` time with the options that it needs."""

        def differs(other: Said) -> bool:
            if not self._may_send(other):
                return False
            theirs, mine = self._play([*self.steps[:place], other, *self.steps[place + 1 :]])
            return self._of_step(other, mine[place], theirs[place], ()) == found

        options = culprits.needed(said, differs) if last and not self.is_named else []
        repertoire.current().told[found[0]] += last
        return f"agree: {' '.join([found[0], *options])}: {found[1]}"

    def _may_send(self, said: Said) -> bool:
        """Whether the guards let a changed step through as it is."""
        passed = sendable([said.step], repertoire.current().commands)
        return said in (confine(passed, self.pair.judge)[0] if self.prefix else passed)

    @property
    def _sets(self) -> bool:
        """Whether a key may hold a set: only commands of their group make one."""
        return any(isinstance(one, Said) and one.command.group == "set" for one in self.steps)

    @property
    def _claimed(self) -> bool:
        """Whether a command says how many entries a group has read."""
        return any(isinstance(one, Said) and claims(one.step.words) for one in self.steps)

    def _play(self, steps: Sequence[Step | Said]) -> list[list[Heard]]:
        """Replies of the judge and of the subject."""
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
        """Command that kills the server, or makes it hang. Replies to those before may be lost, as
        they were sent together: now they are sent one after the other."""
        for end, said in enumerate(self.steps, 1):
            if isinstance(said, Said):
                self._play(self.steps[:end])
                again, words = self.subject.examine()
                if again:
                    line = dialog.line(said.step).decode("latin-1")
                    return f"agree: {said.command.name}: the server {again}", f"{line}; {words}"
        return f"agree: the server {what}", last_words

    def _of_step(self, said: Said, heard: Heard, right: Heard, queue: Sequence[Said]) -> Found:
        """Command and defect of one step: in its reply, or in keys left behind; `SAME`: none."""
        name = said.command.name
        if heard.trouble:
            return name, heard.trouble
        found = self._of_replies(said, heard.reply, right.reply, queue)
        if found != SAME:
            return found
        for place, (mine, theirs) in enumerate(zip(heard.looks, right.looks, strict=False)):
            look = place % (len(LOOKS) + 1)
            lacks = isinstance(mine, Refusal) and mine.startswith(_LACKS)
            terms = Terms(slack=2 + self.slow_ms) if LOOKED[look] == "its time to live" else PLAIN
            if not lacks and difference(mine, theirs, terms):
                is_hlen = look == len(LOOKS) and b"hash" in right.looks[place - look : place]
                if is_hlen and ENDED_FIELDS.excuses(self.steps):
                    continue
                return name, f"it leaves a key behind that differs in {LOOKED[look]}"
        return SAME

    def _of_replies(self, said: Said, mine: Reply, theirs: Reply, queue: Sequence[Said]) -> Found:
        """Difference of two replies; of a transaction, the first of its commands that does."""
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
        """Difference of what the keys hold in the end, and, the `last` time, the command that made
        it."""
        if self._choices:
            self._play(self.steps)  # asking for them left only some steps played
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
        type_, what, details = found
        return f"agree: {name}it leaves a {type_} behind: {what}", details

    def _first_write(self) -> tuple[str, Contents] | None:
        """Command behind which the contents differ, though they did not before it; None: no dialog
        that ends with a command shows it."""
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
        """What was left to the server after the step at a place."""
        self._choices = self._choices or choices(self.steps, self._members)
        return self._choices[place]

    def _members(self, steps: Sequence[Step | Said], name: bytes) -> Reply:
        """Members and scores of a key, once the judge has heard these steps."""
        self._play(steps)
        return self.pair.judge.ask(b"ZRANGE", self.prefix + name, b"0", b"-1", b"WITHSCORES")

    def _contents(self, steps: Sequence[Step | Said]) -> Contents | None:
        """The type of a key that differs, how, and the details; of those not left to the server."""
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
                if isinstance(mine, Refusal) and mine.startswith(_LACKS):
                    continue
                what = difference(mine, theirs, terms)
                if what and not is_excused(question, mine, theirs, claimed=self._claimed):
                    return type_.decode(), what, f"{name.decode()}: {_both(mine, theirs)}"
        return None

    def _of_the_next(self) -> Found | None:
        """Whether the server takes another client when one has left."""
        self.subject.hang_up(1)
        try:
            talk = self.subject.talk(1)
            talk.send(encode((b"DEL", self.prefix) if self.prefix else (b"PING",)))
            talk.read()
        except (Closed, Hung) as error:
            self.subject.hang_up(1)
            return "agree: a client is turned away behind one that left", repr(error)
        return None


def _manner(heard: Heard, right: Heard) -> str:
    """Defect of the way in which the subject speaks, in words; empty: none."""
    reply, judged = heard.reply, right.reply
    if heard.closed and isinstance(reply, Refusal):
        return "the connection is closed behind an error"
    if heard.resp3 and not right.resp3:
        return "frames of RESP3 come to a client of RESP2"
    if isinstance(reply, Line) and reply == judged and not isinstance(judged, Line):
        return "texts come as lines"
    if isinstance(reply, Refusal) and not reply.split(b" ")[0].isupper():
        return "errors come without their kind"
    return ""


def _told(said: Said, heard: Heard, right: Heard) -> str:
    shown = f"{dialog.line(said.step).decode('latin-1')}: {_both(heard.reply, right.reply)}"
    return shown if heard.looks == right.looks else f"{shown}; {_both(heard.looks, right.looks)}"


def _both(mine: object, theirs: object) -> str:
    return f"{str(mine)[:300]}, the judge has {str(theirs)[:300]}"
