"""The checks `packets`, `classify` and `digests`, which test parts of the reference without a
server.
"""

from __future__ import annotations

import contextlib
import functools
from typing import Final

from hypothesis import strategies as st

from fuzzfarm.targets.mysql.checks import scan
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, grown
from fuzzfarm.targets.mysql.reference.handshake import parse_response
from fuzzfarm.targets.mysql.reference.packets import ProtocolError
from fuzzfarm.targets.mysql_proxy.line import QUERY
from fuzzfarm.targets.mysql_proxy.reference.classify import effect_of
from fuzzfarm.targets.mysql_proxy.reference.replies import Reply
from fuzzfarm.targets.mysql_proxy.reference.session import parse_change
from fuzzfarm.targets.sql.reference.normalizer import Normalizer
from fuzzfarm.targets.sql.reference.proxy_normalizer import digest
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

_KINDS: Final = {
    "SELECT a FROM t WHERE b = TEXT": "reads",
    "( SELECT TEXT , @@port )": "reads",
    "WITH w AS ( SELECT TEXT ) SELECT * FROM w ;": "reads",
    "SHOW TABLES LIKE TEXT": "reads",
    "SELECT TEXT FROM t FOR UPDATE": "writes",
    "SELECT TEXT FROM t FOR SHARE": "writes",
    "SELECT TEXT FROM t LOCK IN SHARE MODE": "writes",
    "SELECT a FROM t INTO OUTFILE TEXT": "writes",
    "WITH w AS ( SELECT TEXT ) DELETE FROM t": "writes",
    "INSERT INTO t SELECT TEXT": "writes",
    "SELECT TEXT ; DROP TABLE t": "pins",
    "SELECT 5--1 ; DROP TABLE t": "pins",
    "SELECT GET_LOCK ( TEXT , 0 )": "pins",
    "SELECT @a := TEXT": "pins",
    "SELECT LAST_INSERT_ID ( 5 )": "pins",
    "CREATE TEMPORARY TABLE t SELECT TEXT": "pins",
    "SELECT TEXT /*!,@a:=1*/": "pins",
    "LOCK TABLES t READ": "pins",
    "CALL p ( TEXT )": "pins",
}
_WORDS: Final = ("FOR UPDATE", "; DELETE", "@a", "SELECT", "/*", "-- ", "#", "`", '"', "\\'", "''")
_normalizer = functools.cache(Normalizer)


def packets(data: bytes, _subject: object) -> None:
    """Raise Violation if the proxy and the independent parser disagree on where a reply ends.

    Any exception except ProtocolError propagates.
    """
    dialog = Dialog.read(bytes(4) + data[4:])
    if dialog.large:
        return
    note("sent", lambda: [*map(grown, dialog.packets)])
    reply, taken = Reply(QUERY), 0
    for payload in map(grown, dialog.packets):
        for parse in (parse_response, parse_change):
            with contextlib.suppress(ProtocolError):
                parse(payload)
    with contextlib.suppress(ProtocolError):
        while not reply.is_over and taken < len(dialog.packets):
            reply.feed(grown(dialog.packets[taken]))
            taken += 1
    for first in scan.replies(dialog, 0)[:1]:
        if first.complete and (not reply.is_over or taken != first.end):
            raise Violation(
                "packets: the proxy ends a reply after the wrong number of packets",
                expected=first.end,
                actual=taken if reply.is_over else "no end",
                key="packets: a reply ends elsewhere",
            )


@st.composite
def statements(draw: st.DrawFn) -> tuple[str, str]:
    """Draw a statement with misleading keywords in its strings and comments, and return it with its
    true effect.
    """
    words = st.lists(st.sampled_from(_WORDS), max_size=3).map(" ".join)
    gaps = st.sampled_from((" ", "\n", "\t ", " /* {} */ ", " -- {}\n", " # {}\n"))
    plain, text = draw(st.sampled_from(tuple(_KINDS))), ""
    for token in plain.split():
        text += draw(gaps).format(draw(words))
        is_text = token == "TEXT"
        text += f"'{draw(words)}'" if is_text else draw(st.sampled_from((token, token.lower())))
    return text, _KINDS[plain]


def classify(statement: tuple[str, str], _subject: object) -> None:
    """Raise Violation if the proxy misclassifies the effect of a statement."""
    text, expected = statement
    effect = effect_of(text.encode())
    found = next((it for it in ("reads", "pins", "writes") if getattr(effect, it)), "does nothing")
    if found != expected:
        raise Violation(
            f"classify: a statement that {expected} is classified as one that {found}",
            text,
            key=f"classify: a statement that {expected} is taken for one that {found}",
        )


def digests(data: bytes, _subject: object) -> None:
    """Raise Violation if the proxy's digest differs from that of the `sql` target's reference."""
    effect_of(data)
    text = data.decode("utf-8", "replace")
    found, expected = digest(text), _normalizer().digest(text)
    if found != expected:
        raise Violation(
            "digests: a digest differs from that of the sql target's reference",
            expected=expected,
            actual=found,
            key="digests: not that of target sql",
        )
