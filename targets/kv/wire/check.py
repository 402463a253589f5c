"""Plays one dialog, and sees whether the server lives, answers in time, and answers in step.

Behind every dialog goes a PING with a text of its own, on each connection that is in step, and on
one that the dialog does not use. A connection that is not, because a frame was cut or malformed, is
ended by the client: whatever the server had to say comes before its own end, so nobody sleeps.
"""

from __future__ import annotations

import contextlib
import dataclasses
import io
import weakref
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.kv.servers import Pair
from fuzzfarm.targets.kv.shared import Shared
from fuzzfarm.targets.kv.talk import Closed, Hung, Malformed, Refusal, Reply, Talk, encode
from fuzzfarm.targets.kv.wire import PREFIX, guard, requests
from fuzzfarm.targets.kv.wire.requests import LOGIN, LOST, WHOLE, Heard
from fuzzfarm.targets.kv.wire.server import Attacked
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.leftovers import cleaning
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, SEND, Dialog, read
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

PING: Final = encode((b"PING",))
_STATE: Final = frozenset({b"MULTI", b"EXEC"})
"""Commands behind which a connection is not what it was."""
_attacked: Final[weakref.WeakKeyDictionary[Pair, Attacked]] = weakref.WeakKeyDictionary()


@dataclasses.dataclass(slots=True)
class Client:
    """One connection of a dialog, from its first message to its end."""

    data: bytes = b""
    """All that it sends."""
    known: bool = False
    """Whether it comes with the password said, on a connection that others had before."""
    heard: Heard = dataclasses.field(default_factory=Heard)
    talk: Talk | None = None
    logins: int = 0
    """Number of times that it had to say it for this dialog."""
    pieces: int = 0
    """Number of times that it sends something."""
    sent: int = 0
    mark: bytes = b""
    """Text of the PING behind its commands; empty: it ends the connection instead."""
    gone: bool = False
    """Whether the server closed the connection while it was being written to."""

    @property
    def is_plain(self) -> bool:
        """Whether its connection is in step behind its commands, and as good as before."""
        heard = self.heard
        names = {words[0].upper() for words in heard.commands}
        return heard.end == WHOLE and heard.known and not names & _STATE


Step = tuple[Client, bytes | None]
"""A client and what it sends; None: it leaves."""


def check(data: bytes, subject: Pair) -> None:
    """Play a dialog. FarmError when the bytes are none."""
    try:
        dialog = read(data)
    except ValueError as error:
        raise FarmError(f"this is no dialog: {error}") from None
    server = _attacked.get(subject)
    if server is None:
        server = _attacked[subject] = Attacked(subject)
    steps = _clients(dialog, shared=server.is_shared)
    clients = list({id(client): client for client, _ in steps}.values())
    if not _may_be_sent(clients, shared=server.is_shared):
        remarks.remark("dialogs not sent: they might do more than use data")
        return
    try:
        server.begin()
        if server.shared is None:
            _play(server, steps, clients)
        else:
            _play_shared(server, server.shared, data, steps, clients)
    except Undecided as nothing:
        nothing.remark()
    finally:
        _close(clients)


def _close(clients: Iterable[Client]) -> None:
    for client in clients:
        if client.talk is not None:
            client.talk.close()


def _play_shared(
    server: Attacked, shared: Shared, data: bytes, steps: Sequence[Step], clients: Sequence[Client]
) -> None:
    """Play a dialog to a user's server, on this worker's keys and within its free memory."""
    load_bytes = guard.load_bytes([(client.data, client.heard) for client in clients])
    if load_bytes is None:
        raise Undecided("dialogs not sent because they could allocate too much memory")
    shared.admit(load_bytes, data)
    renamed = _renamed(steps, clients, shared.prefix)
    left = set().union(*(guard.keys_of(client.heard.possible) for client in clients))

    def delete() -> None:
        if left:
            _close(clients)
            server.stop()  # its connections may have unread replies
            shared.delete([[encode((b"DEL", *left))]])

    with cleaning(delete):
        _play(server, renamed, clients)
        left.clear()  # a dialog that ends normally has deleted its keys


def _renamed(steps: Sequence[Step], clients: Iterable[Client], prefix: bytes) -> list[Step]:
    """Return the steps with this key prefix, also where a key is split between two of them."""
    streams = {}
    for client in clients:
        client.data = client.data.replace(PREFIX, prefix)
        client.heard = requests.read(client.data, client.known)
        streams[id(client)] = io.BytesIO(client.data)
    return [(client, data and streams[id(client)].read(len(data))) for client, data in steps]


def _clients(dialog: Dialog, *, shared: bool) -> list[Step]:
    """Who sends what, step by step. A server of the user's knows its clients already: there, they
    do not log in."""
    here: dict[int, Client] = {}
    steps: list[Step] = []
    for message in dialog:
        if message.direction == SEND:
            client = here.setdefault(message.connection, Client(known=shared))
            data = message.data
            if not client.data and data.startswith(LOGIN):
                client.known, data = True, data[len(LOGIN) :]
            client.data += data
            steps.append((client, data))
        elif message.direction == CLOSE and message.connection in here:
            steps.append((here.pop(message.connection), None))
    return steps


def _may_be_sent(clients: Iterable[Client], *, shared: bool) -> bool:
    for client in clients:
        heard = client.heard = requests.read(client.data, client.known)
        if not guard.may_be_sent(client.data, heard.commands):
            return False
        if shared and not guard.is_own(client.data, heard):
            return False
    return True


def _play(server: Attacked, steps: Sequence[Step], clients: Iterable[Client]) -> None:
    try:
        for client, data in _joined(server, steps):
            if data is not None:
                _send(server, client, data)
            elif client.talk is not None:
                if server.is_shared:
                    _hear_out(client)
                client.talk.close()
                client.talk = None
        here = [client for client in clients if client.talk is not None]
        for client in here:
            if not client.mark:
                _finish(client)
        troubles = [_trouble(server, client) for client in here]
        # Not before: a connection that is new is read later than one that the server knows.
        mark = server.mark()
        server.ask_for(mark, set().union(*(guard.keys_of(one.heard.possible) for one in clients)))
        server.wait_for(mark)
    except (Closed, Hung) as error:
        raise server.lost(error) from None
    except Malformed as error:
        raise Violation("wire: the server answers another connection", str(error)) from None
    for what, said in filter(None, troubles):
        raise Violation(f"wire: {what}", said)


def _joined(server: Attacked, steps: Sequence[Step]) -> list[Step]:
    """The steps with as few system calls as show the same: whole frames that follow each other are
    sent at once, and the PING with the last of them."""
    joined: list[Step] = []
    sent: dict[int, int] = {}
    last = {id(client): at for at, (client, _) in enumerate(steps)}
    for at, (client, given) in enumerate(steps):
        data = given
        before = sent.get(id(client), 0)
        sent[id(client)] = before + len(given or b"")
        if given is not None and last[id(client)] == at and client.is_plain:
            client.mark = server.mark()
            data = given + server.marker.request(client.mark)
        if data and joined and joined[-1][0] is client and before in client.heard.borders:
            joined[-1] = client, (joined[-1][1] or b"") + data
        else:
            joined.append((client, data))
            client.pieces += data is not None
    return joined


def _send(server: Attacked, client: Client, data: bytes) -> None:
    """Send a piece; the one before it has been read by then if it ended within a frame."""
    begun, client.sent = client.sent, client.sent + len(data)
    if client.talk is None:
        client.talk, login = server.open(known=client.known)
        client.logins = bool(login) and client.pieces == 1
        if client.logins:
            data = login + data
        elif client.pieces > 1:
            # A new connection is read later than one that the server knows: make it one of these.
            client.talk.send(login or PING)
            client.talk.read()
    elif begun not in client.heard.borders:
        mark = server.mark()
        server.ask_for(mark)
        server.wait_for(mark)
    if not client.gone:
        try:
            client.talk.send(data)
        except Closed:  # it may do that behind what is malformed
            client.gone = True


def _finish(client: Client) -> None:
    """Have the server end the connection behind its last reply."""
    assert client.talk is not None  # the caller chose those that are connected
    with contextlib.suppress(Closed):
        client.talk.finish()


def _hear_out(client: Client) -> None:
    """Wait until the server has done all that the client sent. Otherwise it might write a key after
    those of the dialog were deleted, and leave it among the data of others."""
    assert client.talk is not None  # the caller asked
    _finish(client)
    with contextlib.suppress(Closed, Hung):
        while True:
            client.talk.more()


def _trouble(server: Attacked, client: Client) -> tuple[str, str] | None:
    """Defect of a client's replies: its name, and the replies as text; None when they are right.
    Raises Closed or Hung when the server itself must be looked at."""
    assert client.talk is not None  # as above
    talk, heard, replies = client.talk, client.heard, list[Reply]()
    least = len(heard.commands) + client.logins
    most = least + heard.empty + (heard.end != WHOLE)
    in_step = False
    try:
        while not in_step and (heard.end == LOST or len(replies) <= most):
            reply = talk.read()
            in_step = reply == client.mark and not isinstance(reply, Refusal) and reply != b""
            replies.append(reply)
    except Closed as closed:
        if client.mark:
            raise
        if "reset" in str(closed):
            return None  # replies may be lost with what the server did not read
    except Hung:
        if client.mark:
            raise
        # It may have said all, and keep a connection that its client has ended: the PING on the
        # other connection tells.
    except Malformed as error:
        talk.close()
        return "what comes is no reply", str(error)
    if in_step and talk.is_empty:
        replies.pop()
        server.keep(talk)
        client.talk = None
    else:
        talk.close()
        most -= in_step  # something comes behind the last reply
    if heard.end == LOST or least <= len(replies) <= most:
        return None
    if 0 < len(replies) < least and not heard.known:
        return None  # Redis 8 leaves strangers whose replies wait, so that they cannot fill memory
    what = "a command without a reply" if len(replies) < least else "more replies than commands"
    return what, f"commands: {least}, replies: {replies!r:.500}"


def stop(subject: Pair) -> None:
    """End what this process has started for a subject."""
    if subject in _attacked:
        _attacked.pop(subject).stop()


def pid_of(subject: Pair) -> int | None:
    """Id of the process of a subject's private server; None when it has none."""
    return _attacked[subject].pid
