"""Logs in to a user's server and selects its database, as its settings specify."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Malformed, Refusal, Reply, Talk

_TOO_MANY: Final = re.compile(rb"(?i)(?:max|too many).*(?:clients|connections)")


def logged_in(talk: Talk, entry: ServerSettings) -> Talk:
    """Send the configured login and database on a new connection, and return the connection."""
    try:
        secret = entry.secret().encode("utf-8", "surrogateescape")
        if secret or entry.user:
            user = (entry.user.encode(),) if entry.user else ()
            reply = _without_secret(talk.ask(b"AUTH", *user, secret), secret)
            must_accept(entry, reply, "the login")
        if entry.database:
            reply = talk.ask(b"SELECT", b"%d" % entry.database)
            must_accept(entry, reply, f"database {entry.database}", "database and login")
    except BaseException:  # the caller gets no connection that it could close
        talk.close()
        raise
    return talk


def must_accept(
    entry: ServerSettings,
    reply: Reply,
    what: str = "the farm's keys",
    settings: str = "user and password",
) -> None:
    """Raise FarmError if the reply is an error. The message advises to check `settings`.

    Raise Closed instead if the server has too many connections.
    """
    if isinstance(reply, Refusal) and is_too_many(reply):
        raise Closed(reply.decode("utf-8", "replace"))
    if isinstance(reply, Refusal):
        raise FarmError(
            f"{_named(entry)} rejects {what}: {reply.decode('utf-8', 'replace').rstrip('.')}; "
            f"check {settings} in [{TABLE}.NAME]"
        )


def is_too_many(reply: bytes) -> bool:
    """Return whether a reply states that the server has reached its limit of connections."""
    return _TOO_MANY.search(reply.partition(b"\r\n")[0]) is not None


def other_protocol(entry: ServerSettings, error: Malformed) -> FarmError:
    """Return the error for a server whose first reply is malformed."""
    return FarmError(
        f"{_named(entry)} does not speak the Redis protocol: it replies {error}; "
        "check the port, and turn TLS off"
    )


def _named(entry: ServerSettings) -> str:
    return f"the server at {entry.address}" if entry.address else f"server {entry.name}"


def _without_secret(reply: Reply, secret: bytes) -> Reply:
    """Remove the password from an error: a server without AUTH quotes the arguments, maybe cut."""
    if not isinstance(reply, Refusal) or not secret:
        return reply
    return Refusal(re.split(rb"['\"`]", reply.replace(secret, b"***"))[0].rstrip())
