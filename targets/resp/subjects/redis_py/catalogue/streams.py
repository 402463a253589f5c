"""Reply generators for stream commands: entries, groups, consumers and pending entries."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.resp.inputs.frames import NULL, Array, Bulk, Frame, Integer
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import (
    CallAndReply,
    Command,
    bulk,
    count,
    flat,
    maybe,
    name,
    names,
    number,
    older,
    pairs,
    plain,
    some,
    table,
    texts,
)
from fuzzfarm.targets.toolkit.drawing import Draw

GROUP: Final = ("g", "c")


def _identity(draw: Draw) -> bytes:
    """Generate the ID of a stream entry."""
    return b"%d-%d" % (draw.integer(0, 2**48), draw.integer(0, 3))


def _fields(draw: Draw) -> Array:
    return flat((Bulk(field), bulk(draw)) for field in (b"f%b" % name(draw), *names(draw, 2)))


def _entry(draw: Draw, gone: float = 0.0) -> Frame:
    """Generate a stream entry. With probability `gone` it is deleted, so its fields are null."""
    fields: Frame = NULL if draw.chance(gone) else _fields(draw)
    return Array((Bulk(_identity(draw)), fields))


def _entries(draw: Draw, gone: float = 0.0) -> Array:
    return Array(some(draw, lambda draw: _entry(draw, gone)))


def _range(method: str) -> Command:
    return lambda draw: CallAndReply(method, _entries(draw), ("s",), kinds=(list,))


def _read(method: str, *arguments: object, gone: float) -> Command:
    """Return a generator for XREAD or XREADGROUP.

    The reply maps stream names to entries in RESP3, and is a list of such pairs in RESP2. It is
    null after a timeout.
    """

    def build(draw: Draw) -> CallAndReply:
        if draw.chance(0.15):
            return CallAndReply(method, NULL, arguments)
        options: Mapping[str, Any] = {}
        streams = [(stream, _entries(draw, gone)) for stream in (b"s", *names(draw, 2))]
        streams = list(dict(streams).items())
        old = pairs((Bulk(stream), entries) for stream, entries in streams)
        return CallAndReply(method, table(streams), arguments, options, older=old)

    return build


def _read_claimed(draw: Draw) -> CallAndReply:
    """Generate a reply to XREADGROUP CLAIM (Redis 8.4), with idle times and delivery counts."""

    def claimed(draw: Draw) -> Frame:
        parts = (Bulk(_identity(draw)), _fields(draw), Integer(count(draw)), Integer(count(draw)))
        return Array(parts)

    entries = Array(some(draw, claimed))
    return CallAndReply(
        "xreadgroup",
        table([(b"s", entries)]),
        (*GROUP, {"s": ">"}),
        {"claim_min_idle_time": 10},
        older=pairs([(Bulk(b"s"), entries)]),
    )


def _claim(draw: Draw) -> CallAndReply:
    arguments = ("s", *GROUP, 10, ["1-0"])
    if draw.chance(0.3):
        reply = texts(*(_identity(draw) for _ in range(draw.integer(0, 3))))
        return CallAndReply("xclaim", reply, arguments, {"justid": True}, kinds=(list,))
    # Before Redis 7.0, the reply has a null for each entry that has been deleted.
    reply = Array(some(draw, lambda draw: maybe(draw, _entry(draw))))
    return CallAndReply("xclaim", reply, arguments, kinds=(list,))


def _autoclaim(draw: Draw) -> CallAndReply:
    arguments = ("s", *GROUP, 10)
    deleted = (texts(*names(draw)),) if draw.chance(0.6) else ()  # since Redis 7.0
    if draw.chance(0.3):
        claimed = texts(*(_identity(draw) for _ in range(draw.integer(0, 3))))
        reply = Array((Bulk(b"0-0"), claimed, *deleted))
        kept = tuple(item.data for item in claimed.items if isinstance(item, Bulk))
        return CallAndReply("xautoclaim", reply, arguments, {"justid": True}, kept=kept)
    entries = Array(some(draw, lambda draw: maybe(draw, _entry(draw))))
    return CallAndReply("xautoclaim", Array((Bulk(b"0-0"), entries, *deleted)), arguments)


def _pending(draw: Draw) -> CallAndReply:
    if draw.chance(0.3):
        reply = Array((Integer(0), NULL, NULL, NULL))
        return CallAndReply("xpending", reply, ("s", "g"), kinds=(dict,))
    consumers = [(Bulk(consumer), Bulk(b"%d" % count(draw))) for consumer in names(draw)]
    ends = (Bulk(_identity(draw)), Bulk(_identity(draw)))
    reply = Array((Integer(count(draw)), *ends, pairs(consumers)))
    return CallAndReply("xpending", reply, ("s", "g"), kinds=(dict,))


def _pending_range(draw: Draw) -> CallAndReply:
    def item(draw: Draw) -> Frame:
        numbers = (Integer(count(draw)), Integer(count(draw)))
        return Array((Bulk(_identity(draw)), bulk(draw), *numbers))

    reply = Array(some(draw, item))
    return CallAndReply("xpending_range", reply, ("s", "g", "-", "+", 3), kept=None, kinds=(list,))


def _consumer(draw: Draw) -> Frame:
    content: list[tuple[bytes, Frame]] = [
        (b"name", bulk(draw)),
        (b"pending", Integer(count(draw))),
        (b"idle", Integer(number(draw))),
    ]
    if draw.chance(0.5):
        content.append((b"inactive", Integer(number(draw))))  # since Redis 7.2
    return table(content)


def _consumers(draw: Draw) -> CallAndReply:
    return CallAndReply("xinfo_consumers", Array(some(draw, _consumer)), ("s", "g"), kinds=(list,))


def _group(draw: Draw) -> Frame:
    content: list[tuple[bytes, Frame]] = [
        (b"name", bulk(draw)),
        (b"consumers", Integer(count(draw))),
        (b"pending", Integer(count(draw))),
        (b"last-delivered-id", Bulk(_identity(draw))),
    ]
    if draw.chance(0.5):
        content.append((b"entries-read", maybe(draw, Integer(count(draw)))))  # since Redis 7.0
        content.append((b"lag", maybe(draw, Integer(count(draw)))))
    return table(content)


def _groups(draw: Draw) -> CallAndReply:
    return CallAndReply("xinfo_groups", Array(some(draw, _group)), ("s",), kinds=(list,))


def _head(draw: Draw) -> list[tuple[bytes, Frame]]:
    content: list[tuple[bytes, Frame]] = [
        (b"length", Integer(count(draw))),
        (b"radix-tree-keys", Integer(count(draw))),
        (b"radix-tree-nodes", Integer(count(draw))),
        (b"last-generated-id", Bulk(_identity(draw))),
    ]
    if draw.chance(0.5):  # since Redis 7.0
        content.append((b"max-deleted-entry-id", Bulk(_identity(draw))))
        content.append((b"entries-added", Integer(count(draw))))
        content.append((b"recorded-first-entry-id", Bulk(_identity(draw))))
    if draw.chance(0.2):
        content.append((b"unheard-of", Bulk(plain(draw))))
    return content


def _stream(draw: Draw) -> CallAndReply:
    content = [*_head(draw), (b"groups", Integer(count(draw)))]
    empty = draw.chance(0.3)
    for field_name in (b"first-entry", b"last-entry"):
        content.append((field_name, NULL if empty else _entry(draw)))
    return CallAndReply("xinfo_stream", table(content), ("s",), kinds=(dict,))


def _stream_full(draw: Draw) -> CallAndReply:
    """Generate a reply to XINFO STREAM FULL, with groups, consumers and their pending entries."""

    def consumer(draw: Draw) -> Frame:
        waiting = Array(some(draw, lambda draw: Array((Bulk(_identity(draw)), *_numbers(draw))), 2))
        return table(
            [
                (b"name", bulk(draw)),
                (b"seen-time", Integer(count(draw))),
                (b"pel-count", Integer(len(waiting.items))),
                (b"pel", waiting),
            ]
        )

    def group(draw: Draw) -> Frame:
        return table(
            [
                (b"name", bulk(draw)),
                (b"last-delivered-id", Bulk(_identity(draw))),
                (b"pel-count", Integer(0)),
                (b"pel", Array(())),
                (b"consumers", Array(some(draw, consumer, 2))),
            ]
        )

    seen: dict[object, Frame] = {}
    for frame in _entries(draw).items:
        assert isinstance(frame, Array)
        seen.setdefault(frame.items[0], frame)
    entries = Array(tuple(seen.values()))
    content = [*_head(draw), (b"entries", entries), (b"groups", Array(some(draw, group, 2)))]
    reply = table(content)
    return CallAndReply("xinfo_stream", reply, ("s",), {"full": True}, older=older(reply))


def _numbers(draw: Draw) -> tuple[Frame, Frame]:
    return Integer(count(draw)), Integer(count(draw))


STREAMS: Final[dict[bytes, Command]] = {
    b"XADD": lambda draw: CallAndReply(
        "xadd", maybe(draw, Bulk(_identity(draw))), ("s", {"a": "b"})
    ),
    b"XAUTOCLAIM": _autoclaim,
    b"XCLAIM": _claim,
    b"XINFO CONSUMERS": _consumers,
    b"XINFO GROUPS": _groups,
    b"XINFO STREAM": _stream,
    b"XINFO STREAM FULL": _stream_full,
    b"XLEN": lambda draw: CallAndReply("xlen", Integer(count(draw)), ("s",), kinds=(int,)),
    b"XPENDING": _pending,
    b"XPENDING RANGE": _pending_range,
    b"XRANGE": _range("xrange"),
    b"XREAD": _read("xread", {"s": "0"}, gone=0.0),
    b"XREADGROUP": _read("xreadgroup", *GROUP, {"s": "0"}, gone=0.2),
    b"XREADGROUP CLAIM": _read_claimed,
    b"XREVRANGE": _range("xrevrange"),
}
