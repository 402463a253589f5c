"""Reply generators for sorted-set and geospatial commands."""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.resp.inputs.frames import NULL, Array, Bulk, Double, Frame, Integer
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import (
    CallAndReply,
    Command,
    bulk,
    count,
    flat,
    maybe,
    names,
    pairs,
    plain,
    score,
    scored,
    some,
    spelled,
    texts,
)
from fuzzfarm.targets.toolkit.drawing import Draw

WHOLE: Final = (0.0, 1.0, -3.0, 2.0**53, 1.7732526297292595e18, 1e21)
"""Scores that are whole numbers. The largest ones are written with an exponent."""
UNCAST: Final = ("zdiff", "zinter")
"""The client methods that have no `score_cast_func` parameter."""


def _range(method: str, *arguments: object) -> Command:
    """Return a generator for a command that replies with members, with scores if requested."""

    def build(draw: Draw) -> CallAndReply:
        members = names(draw)
        if draw.chance(0.2):
            return CallAndReply(method, texts(*members), arguments, kinds=(list,))
        options: dict[str, Any] = {"withscores": True}
        entries = scored(draw, members)
        if draw.chance(0.15) and method not in UNCAST:
            options["score_cast_func"] = int
            entries = tuple((member, Double(draw.choice(WHOLE))) for member, _ in entries)
        return CallAndReply(
            method, pairs(entries), arguments, options, older=flat(entries), kinds=(list,)
        )

    return build


def _random(draw: Draw) -> CallAndReply:
    entries = scored(draw, names(draw))
    if draw.chance(0.3):
        return CallAndReply("zrandmember", texts(*names(draw)), ("k", 3))
    return CallAndReply(
        "zrandmember", pairs(entries), ("k", 3), {"withscores": True}, older=flat(entries)
    )


def _pop(method: str) -> Command:
    """Return a generator for ZPOPMIN or ZPOPMAX.

    In RESP3 the reply is a list of pairs if a count is given, and one flat pair otherwise.
    """

    def build(draw: Draw) -> CallAndReply:
        entries = scored(draw, names(draw))
        if draw.chance(0.5):
            reply = pairs(entries)
            return CallAndReply(method, reply, ("k",), {"count": 3}, older=flat(entries))
        return CallAndReply(method, flat(entries[:1]), ("k",))

    return build


def _blocking_pop(method: str) -> Command:
    def build(draw: Draw) -> CallAndReply:
        reply = maybe(draw, Array((bulk(draw), bulk(draw), Double(score(draw)))))
        return CallAndReply(method, reply, (["k"],), {"timeout": 1})

    return build


def _multiple_pop(method: str, *arguments: object) -> Command:
    def build(draw: Draw) -> CallAndReply:
        entries = scored(draw, (b"one", *names(draw)))
        reply = maybe(draw, Array((bulk(draw), pairs(entries))))
        return CallAndReply(method, reply, arguments, {"min": True, "count": 3})

    return build


def _score(method: str, *arguments: object, **options: object) -> Command:
    def build(draw: Draw) -> CallAndReply:
        reply = maybe(draw, Double(score(draw)))
        return CallAndReply(method, reply, arguments, options, kinds=(float, type(None)))

    return build


def _rank(method: str) -> Command:
    def build(draw: Draw) -> CallAndReply:
        if draw.chance(0.3):
            return CallAndReply(method, maybe(draw, Integer(count(draw))), ("k", "m"))
        reply = maybe(draw, Array((Integer(count(draw)), Double(score(draw)))))
        return CallAndReply(method, reply, ("k", "m"), {"withscore": True})

    return build


def _scores(draw: Draw) -> CallAndReply:
    reply = Array(some(draw, lambda draw: maybe(draw, Double(score(draw)))))
    return CallAndReply("zmscore", reply, ("k", ["a"]), kinds=(list,))


def _scan(draw: Draw) -> CallAndReply:
    """Generate a reply to ZSCAN, whose scores are strings in both protocol versions."""
    entries: list[tuple[Frame, Frame]] = []
    kept: list[object] = []
    for member in names(draw):
        value = score(draw)
        entries.append((Bulk(member), Bulk(spelled(value))))
        kept += [member, value]
    reply = Array((Bulk(b"%d" % count(draw)), flat(entries)))
    return CallAndReply("zscan", reply, ("k",), kept=tuple(kept), kinds=(tuple,))


def _degrees(draw: Draw) -> Frame:
    return Double(draw.integer(-180 * 2**20, 180 * 2**20) / 2**20)


def _positions(draw: Draw) -> CallAndReply:
    reply = Array(some(draw, lambda draw: maybe(draw, Array((_degrees(draw), _degrees(draw))))))
    return CallAndReply("geopos", reply, ("k", "a"), kinds=(list,))


def _distance(draw: Draw) -> CallAndReply:
    if draw.chance(0.2):
        return CallAndReply("geodist", NULL, ("k", "a", "b"))
    metres = draw.integer(0, 2 * 10**9) / 100
    return CallAndReply(
        "geodist", Bulk(b"%.4f" % metres), ("k", "a", "b"), kept=(metres,), kinds=(float,)
    )


def _hashes(draw: Draw) -> CallAndReply:
    reply = Array(some(draw, lambda draw: maybe(draw, Bulk(b"sqc8b49rny%d" % count(draw)))))
    return CallAndReply("geohash", reply, ("k", "a"), kinds=(list,))


def _search(method: str, *arguments: object, **fixed: object) -> Command:
    """Return a generator for a geospatial search.

    Each result has its distance, hash and coordinates, in that order, if the call requests them.
    """

    def build(draw: Draw) -> CallAndReply:
        options: dict[str, object] = dict(fixed)
        wanted = [word for word in ("withdist", "withhash", "withcoord") if draw.chance(0.6)]
        options.update(dict.fromkeys(wanted, True))
        kept: list[object] = []

        def geo_entry(member: bytes) -> Frame:
            kept.append(member)
            parts: list[Frame] = [Bulk(member)]
            for word in wanted:
                if word == "withdist":
                    metres = draw.integer(0, 2 * 10**9) / 100
                    parts.append(Bulk(b"%.4f" % metres))
                    kept.append(metres)
                elif word == "withhash":
                    value = draw.integer(0, 2**52)
                    parts.append(Integer(value))
                    kept.append(value)
                else:
                    one, two = _degrees(draw), _degrees(draw)
                    parts.append(Array((one, two)))
                    kept.extend(part.value for part in (one, two) if isinstance(part, Double))
            return Array(tuple(parts)) if wanted else Bulk(member)

        reply = Array(tuple(map(geo_entry, names(draw))))
        return CallAndReply(method, reply, arguments, options, kept=tuple(kept), kinds=(list,))

    return build


def _stored(draw: Draw) -> CallAndReply:
    reply = Integer(count(draw))
    options = {"store": plain(draw).decode()}
    return CallAndReply("georadius", reply, ("k", 1.5, 2.5, 3), options, kinds=(int,))


SORTED_SETS: Final[dict[bytes, Command]] = {
    b"BZMPOP": _multiple_pop("bzmpop", 1, 1, ["k"]),
    b"BZPOPMAX": _blocking_pop("bzpopmax"),
    b"BZPOPMIN": _blocking_pop("bzpopmin"),
    b"GEODIST": _distance,
    b"GEOHASH": _hashes,
    b"GEOPOS": _positions,
    b"GEORADIUS": _search("georadius", "k", 1.5, 2.5, 3),
    b"GEORADIUS STORE": _stored,
    b"GEORADIUSBYMEMBER": _search("georadiusbymember", "k", "m", 3),
    b"GEOSEARCH": _search("geosearch", "k", member="m", radius=3),
    b"ZADD": lambda draw: CallAndReply("zadd", Integer(count(draw)), ("k", {"a": 1}), kinds=(int,)),
    b"ZADD INCR": _score("zadd", "k", {"a": 1}, incr=True),
    b"ZDIFF": _range("zdiff", ["k"]),
    b"ZINCRBY": _score("zincrby", "k", 1.5, "m"),
    b"ZINTER": _range("zinter", ["k"]),
    b"ZMPOP": _multiple_pop("zmpop", 1, ["k"]),
    b"ZMSCORE": _scores,
    b"ZPOPMAX": _pop("zpopmax"),
    b"ZPOPMIN": _pop("zpopmin"),
    b"ZRANDMEMBER": _random,
    b"ZRANGE": _range("zrange", "k", 0, -1),
    b"ZRANGEBYSCORE": _range("zrangebyscore", "k", "-inf", "+inf"),
    b"ZRANK": _rank("zrank"),
    b"ZREVRANGE": _range("zrevrange", "k", 0, -1),
    b"ZREVRANGEBYSCORE": _range("zrevrangebyscore", "k", "+inf", "-inf"),
    b"ZREVRANK": _rank("zrevrank"),
    b"ZSCAN": _scan,
    b"ZSCORE": _score("zscore", "k", "m"),
    b"ZUNION": _range("zunion", ["k"]),
}
