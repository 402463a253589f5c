"""Reply generators for commands with movable keys, whose positions depend on the arguments.

A cluster client must find the keys in order to choose a node. It may follow the key specifications
in the reply to COMMAND or send COMMAND GETKEYS, and must find the same keys either way.
"""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, Frame, Integer, Set, Simple
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import (
    CallAndReply,
    Command,
    table,
    texts,
)
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.tables import read_keys
from fuzzfarm.targets.toolkit.drawing import Draw


def _search(kind: str, **terms: int | bytes) -> Frame:
    content = table(
        (name.encode(), Integer(value) if isinstance(value, int) else Bulk(value))
        for name, value in terms.items()
    )
    return table([(b"type", Bulk(kind.encode())), (b"spec", content)])


_FIRST: Final = _search("index", index=1)
_SECOND: Final = _search("index", index=2)
_ONE: Final = _search("range", lastkey=0, keystep=1, limit=0)
_COUNTED: Final = _search("keynum", keynumidx=0, firstkey=1, keystep=1)
_UNKNOWN: Final = _search("unknown")
_STREAMS: Final = (
    _search("keyword", keyword=b"STREAMS", startfrom=1),
    _search("range", lastkey=-1, keystep=1, limit=2),
)


@dataclasses.dataclass(frozen=True, slots=True)
class Form:
    """A template for a call, with the command's arity and its key specifications.

    Each entry of `searches` is a pair of `begin_search` and `find_keys`. In `call`, `{keys}` stands
    for `{count}` keys and `{ids}` for as many numbers. Only keys begin with `k`.
    """

    call: str
    arity: int
    searches: tuple[tuple[Frame, Frame], ...]

    def words(self, count: int) -> list[str]:
        """Return the words of the call with `count` keys."""
        keys = " ".join(f"k{number}" for number in range(count))
        return self.call.format(count=count, keys=keys, ids="0 " * count).split()

    def entry(self, *, is_old: bool) -> Frame:
        """Return the entry in the reply to COMMAND. Before Redis 7.0 it has no specifications."""
        name, flags = self.call.split()[0].lower(), Set((Simple("movablekeys"),))
        fixed = Integer(int(self.searches[0] == (_FIRST, _ONE)))
        head = (Bulk(name.encode()), Integer(self.arity), flags, fixed, fixed, fixed, Set(()))
        access = (b"flags", Set((Simple("RW"), Simple("access"))))
        specifications = tuple(
            table([access, (b"begin_search", begin), (b"find_keys", find)])
            for begin, find in self.searches
        )
        return Array(head if is_old else (*head, Array(()), Array(specifications), Array(())))


FORMS: Final = (
    Form("ZUNION {count} {keys} WITHSCORES", -3, ((_FIRST, _COUNTED),)),
    Form("ZUNIONSTORE key {count} {keys} WEIGHTS {ids}", -4, ((_FIRST, _ONE), (_SECOND, _COUNTED))),
    Form("BLMPOP 0 {count} {keys} LEFT", -5, ((_SECOND, _COUNTED),)),
    Form("FCALL f {count} {keys}", -3, ((_SECOND, _COUNTED),)),
    Form("FCALL f 0 {ids}", -3, ((_SECOND, _COUNTED),)),
    Form("XREAD COUNT 2 STREAMS {keys} {ids}", -4, (_STREAMS,)),
    Form("SORT key STORE kept", -2, ((_FIRST, _ONE), (_UNKNOWN, _UNKNOWN), (_UNKNOWN, _UNKNOWN))),
)


def _keys(draw: Draw) -> CallAndReply:
    form = draw.choice(FORMS)
    words = form.words(draw.choice((1, 2, 3, 10)))
    keys = [word for word in words if word.startswith("k")]
    return CallAndReply(
        "command",
        Array((form.entry(is_old=draw.chance(0.2)),)),
        kept=tuple(keys),
        needs="redis._parsers.commands:CommandsParser.get_keys",
        read=lambda client: read_keys(client, words),
        read_as=f"CommandsParser(client).get_keys(client, *{words})",
        more=(texts(*map(str.encode, keys)),),
        size=len(keys),
    )


MOVABLE: Final[dict[bytes, Command]] = {b"COMMAND KEYS MOVABLE": _keys}
