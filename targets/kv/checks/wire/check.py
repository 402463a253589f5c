"""Sends one message sequence, and checks that the server survives and answers each command once.

Afterwards, a PING with a unique text goes to the control connection and to each connection that is
still in sync. A connection that sent a truncated or malformed frame is half-closed instead. The
server's replies then arrive before it closes its side, so the check never has to sleep.
"""

from __future__ import annotations

import contextlib
import dataclasses
import io
import weakref
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.kv.checks.exchanges import Attempt, Exchange, Facts, Missing
from fuzzfarm.targets.kv.checks.wire import PREFIX, guard, requests
from fuzzfarm.targets.kv.checks.wire.requests import LOGIN, LOST, PARTIAL, WHOLE, ParsedRequests
from fuzzfarm.targets.kv.checks.wire.server import Attacked
from fuzzfarm.targets.kv.checks.wording import at_step, naming_failures, violation
from fuzzfarm.targets.kv.subjects.key_prefix import OWN
from fuzzfarm.targets.kv.subjects.servers import Pair
from fuzzfarm.targets.kv.subjects.shared_server import Shared
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import attempts, remarks
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.leftovers import cleaning
from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, SEND, Dialog, read
from fuzzfarm.targets.toolkit.wire.resp_client import (
    Closed,
    Hung,
    Line,
    Malformed,
    Refusal,
    Reply,
    Talk,
    encode,
)
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

PING: Final = encode((b"PING",))
_NO_EFFECT: Final = encode((b"GET", OWN))
"""The first command on a connection to a user's server, which may lack PING."""
_STATE: Final = frozenset({b"MULTI", b"EXEC"})
"""The commands that change the state of a connection, so that it cannot be reused."""
_UNANSWERED: Final = "a command without a reply"
_ENDS: Final = {WHOLE: "whole commands", PARTIAL: "a truncated frame", LOST: "a malformed frame"}
_attacked: Final[weakref.WeakKeyDictionary[Pair, Attacked]] = weakref.WeakKeyDictionary()


@dataclasses.dataclass(slots=True)
class SequenceClient:
    """One connection of a message sequence, from its first message until it closes."""

    data: bytes = b""
    """All bytes that the client sends."""
    known: bool = False
    """Whether the client starts out authenticated, possibly on a reused connection."""
    parsed: ParsedRequests = dataclasses.field(default_factory=ParsedRequests)
    talk: Talk | None = None
    logins: int = 0
    """The number of AUTH commands that were sent together with the client's own data."""
    pieces: int = 0
    """The number of separate writes in which the client sends its data."""
    sent: int = 0
    marker_text: bytes = b""
    """The text of the PING after its commands, or empty if the client half-closes instead."""
    gone: bool = False
    """Whether the server closed the connection while the client was writing."""
    replies: list[Reply] = dataclasses.field(default_factory=list)

    @property
    def is_plain(self) -> bool:
        """Whether the connection is in sync, authenticated and reusable after its commands."""
        parsed = self.parsed
        names = {words[0].upper() for words in parsed.commands}
        return parsed.end == WHOLE and parsed.known and not names & _STATE


Step = tuple[SequenceClient, bytes | None]
"""A client and the bytes that it sends, or None if it disconnects."""


def check(data: bytes, subject: Pair) -> None:
    """Send the message sequence in `data`. Raise FarmError if `data` is not such a sequence."""
    try:
        dialog = read(data)
    except ValueError as error:
        raise FarmError(f"the input is not a message sequence: {error}") from None
    server = _attacked.get(subject)
    if server is None:
        server = _attacked[subject] = Attacked(subject)
    steps = _clients(dialog, logged_in=server.is_users)
    clients = list({id(client): client for client, _ in steps}.values())
    if not _may_be_sent(clients, shared=server.is_shared):
        remarks.remark("inputs not sent because they might do more than access data")
        return
    attempts.record(Attempt(lambda: dialog, lambda: _story(steps)))
    try:
        with naming_failures(_step_of(clients)), server.watch():
            server.begin()
            if server.shared is None:
                _play(server, steps, clients)
            else:
                _play_shared(server, server.shared, data, steps, clients)
    except ServerFailure:
        server.stop()
        raise
    except Undecided as nothing:
        nothing.remark()
    finally:
        _close(clients)


def _close(clients: Iterable[SequenceClient]) -> None:
    for client in clients:
        if client.talk is not None:
            client.talk.close()


def _play_shared(
    server: Attacked,
    shared: Shared,
    data: bytes,
    steps: Sequence[Step],
    clients: Sequence[SequenceClient],
) -> None:
    """Send a sequence to a user's server, on this worker's keys and within its free memory."""
    load_bytes = guard.load_bytes([(client.data, client.parsed) for client in clients])
    if load_bytes is None:
        raise Undecided("inputs not sent because they could allocate too much memory")
    shared.admit(load_bytes, data)
    renamed = _renamed(steps, clients, shared.prefix)
    left = set().union(*(guard.keys_of(client.parsed.possible) for client in clients))

    def delete() -> None:
        if left:
            _close(clients)
            server.stop()  # its connections may have unread replies
            shared.delete([[*left]])

    with cleaning(delete):
        _play(server, renamed, clients)
        left.clear()  # a sequence that ends normally has deleted its keys


def _renamed(steps: Sequence[Step], clients: Iterable[SequenceClient], prefix: bytes) -> list[Step]:
    """Return the steps with this key prefix, also where a key is split between two of them."""
    streams = {}
    for client in clients:
        client.data = client.data.replace(PREFIX, prefix)
        client.parsed = requests.read(client.data, client.known)
        streams[id(client)] = io.BytesIO(client.data)
    return [(client, data and streams[id(client)].read(len(data))) for client, data in steps]


def _clients(dialog: Dialog, *, logged_in: bool) -> list[Step]:
    """Convert a message sequence into steps, each with its client.

    A leading login is removed and the client is marked as authenticated. With `logged_in`, all
    clients start out authenticated.
    """
    here: dict[int, SequenceClient] = {}
    steps: list[Step] = []
    for message in dialog:
        if message.direction == SEND:
            client = here.setdefault(message.connection, SequenceClient(known=logged_in))
            data = message.data
            if not client.data and data.startswith(LOGIN):
                client.known, data = True, data[len(LOGIN) :]
            client.data += data
            steps.append((client, data))
        elif message.direction == CLOSE and message.connection in here:
            steps.append((here.pop(message.connection), None))
    return steps


def _may_be_sent(clients: Iterable[SequenceClient], *, shared: bool) -> bool:
    for client in clients:
        parsed = client.parsed = requests.read(client.data, client.known)
        if not guard.may_be_sent(client.data, parsed.commands):
            return False
        if shared and not guard.is_own(client.data, parsed):
            return False
    return True


def _play(server: Attacked, steps: Sequence[Step], clients: Sequence[SequenceClient]) -> None:
    note("sent", lambda: _sent(steps))
    try:
        for client, data in _joined(server, steps):
            if data is not None:
                _send(server, client, data)
            elif client.talk is not None:
                if server.is_shared:
                    _read_to_end(client)
                client.talk.close()
                client.talk = None
        here = [client for client in clients if client.talk is not None]
        for client in here:
            if not client.marker_text:
                _finish(client)
        troubles = [_trouble(server, client) for client in here]
        # This comes last, because a server reads a new connection later than an established one.
        server.round_trip(set().union(*(guard.keys_of(one.parsed.possible) for one in clients)))
    except (Closed, Hung) as error:
        lost = server.lost(error)
        if isinstance(lost, Violation) and not isinstance(lost, ServerFailure):
            lost = at_step(lost, _step_of(clients))
        raise lost from None
    except Malformed as error:
        raise Violation(
            "wire: the server sends an unexpected reply on a separate, idle connection",
            str(error),
            key="wire: the server answers another connection",
        ) from None
    for what, answer in filter(None, troubles):
        found = violation(f"wire: {what}", answer)
        found = at_step(found, _step_of(clients)) if what == _UNANSWERED else found
        found.facts = Facts("one well-formed reply to each command")
        raise found


def _step_of(clients: Iterable[SequenceClient]) -> str:
    """Return the name of the check with the most unusual thing that any client has sent."""
    return f"wire: {_ENDS[max((client.parsed.end for client in clients), default=WHOLE)]}"


def _story(steps: Sequence[Step]) -> list[Exchange | str]:
    """Return the pieces that the clients have sent. Each client's replies follow its last one."""
    numbers = {key: n for n, key in enumerate(dict.fromkeys(id(one) for one, _ in steps), 1)}
    last = {id(client): at for at, (client, data) in enumerate(steps) if data}
    story: list[Exchange | str] = []
    for at, (client, data) in enumerate(steps):
        number = numbers[id(client)]
        if data is None:
            story.append(f"client {number} disconnects")
        elif data:
            commands = requests.read(data, known=True).commands
            command = commands[0] if commands and encode(commands[0]) == data else data
            reply: Reply | Missing = Missing.UNREAD
            if last[id(client)] == at:
                reply = client.replies or Missing.UNANSWERED
            if isinstance(reply, list) and len(reply) == 1:
                reply = reply[0]
            story.append(Exchange(command, reply, number if len(numbers) > 1 else None))
    return story


def _sent(steps: Sequence[Step]) -> list[tuple[str, bytes | str]]:
    """Return each piece that the steps send, with its client, for the report of a crash."""
    numbers = {key: n for n, key in enumerate(dict.fromkeys(id(one) for one, _ in steps), 1)}
    return [
        (f"client {numbers[id(client)]}{' (logged in)' * client.known}", data or "disconnects")
        for client, data in steps
        if data != b""
    ]


def _joined(server: Attacked, steps: Sequence[Step]) -> list[Step]:
    """Merge steps to save system calls without changing what is tested.

    Consecutive whole frames of one client are sent together, and its PING goes with the last of
    them.
    """
    joined: list[Step] = []
    sent: dict[int, int] = {}
    last = {id(client): at for at, (client, _) in enumerate(steps)}
    for at, (client, given) in enumerate(steps):
        data = given
        before = sent.get(id(client), 0)
        sent[id(client)] = before + len(given or b"")
        if given is not None and last[id(client)] == at and client.is_plain and server.marker:
            client.marker_text = server.marker_text()
            data = given + server.marker.request(client.marker_text)
        if data and joined and joined[-1][0] is client and before in client.parsed.borders:
            joined[-1] = client, (joined[-1][1] or b"") + data
        else:
            joined.append((client, data))
            client.pieces += data is not None
    return joined


def _send(server: Attacked, client: SequenceClient, data: bytes) -> None:
    """Send one piece. If the previous one ended within a frame, wait until the server has read
    it."""
    begun, client.sent = client.sent, client.sent + len(data)
    if client.talk is None:
        client.talk, login = server.open(known=client.known)
        client.logins = bool(login) and client.pieces == 1
        if client.logins:
            data = login + data
        elif client.pieces > 1:
            # A server reads a new connection later than an established one, so establish it.
            client.talk.send(login or (_NO_EFFECT if server.is_users else PING))
            client.talk.read()
    elif begun not in client.parsed.borders:
        server.round_trip()
    if not client.gone:
        try:
            client.talk.send(data)
        except Closed:  # a server may close the connection after malformed input
            client.gone = True


def _finish(client: SequenceClient) -> None:
    """Half-close the connection, so that the server closes it after its last reply."""
    assert client.talk is not None  # the caller selects connected clients
    with contextlib.suppress(Closed):
        client.talk.finish()


def _read_to_end(client: SequenceClient) -> None:
    """Wait until the server has processed everything that the client sent.

    Otherwise it might write a key after the cleanup, and leave that key among the user's data.
    """
    assert client.talk is not None  # the caller has checked this
    _finish(client)
    with contextlib.suppress(Closed, Hung):
        while True:
            client.talk.more()


def _trouble(server: Attacked, client: SequenceClient) -> tuple[str, str] | None:
    """Read a client's replies. Return the name and details of any defect in them, or None.

    Raise Closed or Hung if the server itself must be examined.
    """
    assert client.talk is not None  # the caller selects connected clients
    talk, parsed, replies = client.talk, client.parsed, client.replies
    least = len(parsed.commands) + client.logins
    most = least + parsed.empty + (parsed.end != WHOLE)
    in_step = False
    # Such a proxy keeps a half-closed connection with a truncated frame open, so do not wait.
    may_linger = server.dialect.closes and not server.is_shared and parsed.end not in (WHOLE, LOST)
    wanted = least if may_linger else most + 1
    try:
        while not in_step and (parsed.end == LOST or len(replies) < wanted):
            reply = talk.read()
            in_step = (
                reply == client.marker_text and not isinstance(reply, Refusal) and reply != b""
            )
            replies.append(reply)
    except Closed as closed:
        if client.marker_text:
            raise
        if "reset" in str(closed):
            return None  # a reset can discard replies when the server has unread input
    except Hung:
        if client.marker_text:
            raise
        # The server may have sent all replies and kept the half-closed connection open. The PING on
        # the control connection shows whether it hangs.
    except Malformed as error:
        talk.close()
        replies.append(Line(f"(malformed) {error}".encode()))
        return "what comes is no reply", str(error)
    if in_step and talk.is_empty:
        replies.pop()
        server.keep(talk)
        client.talk = None
    else:
        talk.close()
        most -= in_step  # there are extra bytes after the last reply
    if parsed.end == LOST or least <= len(replies) <= most:
        return None
    if len(replies) < least and server.dialect.is_stepwise:
        return None  # the server drops pipelined commands, or closes at one that it rejects
    if 0 < len(replies) < least and not parsed.known:
        return None  # Redis 8 drops unauthenticated clients with unread replies to save memory
    what = _UNANSWERED if len(replies) < least else "more replies than commands"
    return what, f"commands: {least}, replies: {replies!r:.500}"


def stop(subject: Pair) -> None:
    """Stop the private server and the connections that this check has opened for a subject."""
    if subject in _attacked:
        _attacked.pop(subject).stop()
