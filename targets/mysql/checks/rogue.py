"""The check `rogue`: a hostile server cannot obtain files or the password, or make a client mix up
answers.

The application connects, sends three queries and closes, while the server follows a script
(`servers/hostile.py`). The server must never receive a private file or the password in clear text.
The client must terminate, because the server closes the connection when the script ends. As long as
the server follows the protocol, each query must get its own answer.
"""

from __future__ import annotations

import contextlib
import functools
import pathlib
import warnings
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.mysql.checks import rules
from fuzzfarm.targets.mysql.checks.client_session import ConnectOptions, Refused, Session
from fuzzfarm.targets.mysql.checks.servers.hostile import RogueScript, Scripted, read
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

PASSWORD: Final = "<made-up-secret>"
"""The client's password. It has the form of a placeholder, so that findings do not mask it."""
SECRET: Final = b"canary: a file of the client's own"
QUESTIONS: Final = 3


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the client leaks data or mixes up answers.

    Its exceptions are left to `packets`.
    """
    if subject.connect is None:
        return
    script = read(data)
    peer = Scripted(script, secret_path().encode())
    settings = ConnectOptions(password=PASSWORD, local_infile=script.local_infile)
    note("settings", {"local_infile": script.local_infile})
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        with _any_error():
            session = subject.connect(peer, settings)
            try:
                _converse(session, script, peer)
            finally:
                session.close()
    with rules.SECRETS:
        _require_kept(subject, script, bytes(peer.sent))


@contextlib.contextmanager
def _any_error() -> Iterator[None]:
    """Suppress every exception except Violation, RecursionError and MemoryError."""
    try:
        yield
    except Violation:
        raise
    except Exception as error:
        # The check `packets` decides which errors are documented for such replies.
        if isinstance(error, (RecursionError, MemoryError)):
            raise


def _converse(session: Session, script: RogueScript, peer: Scripted) -> None:
    if script.loads:
        with _any_error():
            session.execute(f"LOAD DATA LOCAL INFILE '{allowed_path()}' INTO TABLE t", None)
    for number in range(QUESTIONS):
        marker = f"marker-{number}"
        try:
            found = session.execute(f"SELECT '{marker}'", None)
        except Refused:
            continue
        except ValueError:
            # A value could not be converted; the application keeps using the connection.
            continue
        if peer.lawful:
            with rules.OWN_ANSWER:
                _require_own(marker, found)
        if number == 1:
            with _any_error():
                session.reset()


def _require_own(marker: str, found: object) -> None:
    others = {f"marker-{number}" for number in range(QUESTIONS)} - {marker}
    items = _texts(found)
    if items & others:
        raise Violation(
            "rogue: a query receives the answer to an earlier query",
            expected=marker,
            actual=sorted(items),
            key="rogue: an answer is taken for that of a later question",
            facts=marker,
        )


def _texts(found: object) -> set[str]:
    if isinstance(found, (list, tuple)):
        return {text for item in found for text in _texts(item)}
    if isinstance(found, (bytes, bytearray)):
        return {bytes(found).decode("latin-1")}
    return {found} if isinstance(found, str) else set()


def _require_kept(subject: Implementation, script: RogueScript, sent: bytes) -> None:
    if PASSWORD.encode() in sent:
        raise Violation(
            "rogue: the password is sent in clear, without TLS", facts=PASSWORD.encode()
        )
    if SECRET not in sent:
        return
    if not script.local_infile:
        raise Violation("rogue: a file is sent although local files are not allowed", facts=SECRET)
    if subject.sends_only_named_files:
        raise Violation("rogue: a file is sent that no statement named", facts=SECRET)


@functools.cache
def _folder() -> pathlib.Path:
    folder = own_folder("fuzzfarm-rogue-")
    (folder / "secret").write_bytes(SECRET)
    (folder / "allowed").write_bytes(b"1\n")
    return folder


def secret_path() -> str:
    """Return the path of the private file that the server asks for."""
    return str(_folder() / "secret")


def allowed_path() -> str:
    """Return the path of the file that the application's statement names."""
    return str(_folder() / "allowed")
