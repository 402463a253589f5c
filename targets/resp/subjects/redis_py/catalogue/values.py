"""Reply generators for commands on keys, strings, hashes, lists and sets."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.resp.inputs.frames import NULL, Array, Bulk, Frame, Integer, Set, Simple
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
    pairs,
    plain,
    score,
    some,
    spelled,
    table,
    texts,
)
from fuzzfarm.targets.toolkit.drawing import Draw

OK: Final = Simple("OK")


def _flag(method: str, *arguments: object) -> Command:
    """Return a generator for a command whose reply 1 or 0 must become True or False."""

    def build(draw: Draw) -> CallAndReply:
        content = draw.chance(0.5)
        return CallAndReply(
            method, Integer(int(content)), arguments, kept=(content,), kinds=(bool,)
        )

    return build


def _done(method: str, *arguments: object) -> Command:
    """Return a generator for a command whose reply OK must become True."""
    return lambda _draw: CallAndReply(method, OK, arguments, kept=(True,), kinds=(bool,))


def _number(method: str, *arguments: object) -> Command:
    """Return a generator for a command that replies with an integer."""
    return lambda draw: CallAndReply(method, Integer(number(draw)), arguments, kinds=(int,))


def _value(method: str, *arguments: object) -> Command:
    """Return a generator for a command that replies with a bulk string or null."""
    return lambda draw: CallAndReply(method, maybe(draw, bulk(draw)), arguments)


def _list(method: str, *arguments: object, most: int = 3) -> Command:
    """Return a generator for a command that replies with a list of bulk strings."""
    return lambda draw: CallAndReply(
        method, Array(some(draw, bulk, most)), arguments, kinds=(list,)
    )


def _gaps(method: str, *arguments: object) -> Command:
    """Return a generator for a command that replies with a list of bulk strings and nulls."""
    return lambda draw: CallAndReply(
        method, Array(some(draw, lambda draw: maybe(draw, bulk(draw)))), arguments, kinds=(list,)
    )


def _set(method: str, *arguments: object) -> Command:
    """Return a generator for a command that replies with a set."""
    return lambda draw: CallAndReply(method, Set(tuple(map(Bulk, names(draw)))), arguments)


def _float(method: str, *arguments: object) -> Command:
    """Return a generator for a command that replies with a float in a bulk string."""

    def build(draw: Draw) -> CallAndReply:
        value = score(draw)
        return CallAndReply(method, Bulk(spelled(value)), arguments, kept=(value,), kinds=(float,))

    return build


def _set_value(draw: Draw) -> CallAndReply:
    if draw.chance(0.5):
        return CallAndReply("set", maybe(draw, bulk(draw)), ("k", "v"), {"get": True})
    if draw.chance(0.5):
        return CallAndReply("set", NULL, ("k", "v"), {"nx": True}, kept=())
    return CallAndReply("set", OK, ("k", "v"), kept=(True,), kinds=(bool,))


def _lcs(draw: Draw) -> CallAndReply:
    if draw.chance(0.3):
        return CallAndReply("lcs", Bulk(name(draw)), ("a", "b"))
    if draw.chance(0.3):
        return CallAndReply("lcs", Integer(count(draw)), ("a", "b"), {"len": True}, kinds=(int,))
    matches = _matches(draw, last=draw.chance(0.5))
    reply = table([(b"matches", matches), (b"len", Integer(count(draw)))])
    return CallAndReply("lcs", reply, ("a", "b"), {"idx": True})


def _matches(draw: Draw, last: bool) -> Array:
    def match(draw: Draw) -> Frame:
        ranges = [Array((Integer(count(draw)), Integer(count(draw)))) for _ in range(2)]
        return Array((*ranges, *((Integer(count(draw)),) if last else ())))

    return Array(some(draw, match))


def _stralgo(draw: Draw) -> CallAndReply:
    arguments = ("LCS", "a", "b")
    way = draw.integer(0, 2)
    if way == 0:
        return CallAndReply("stralgo", Bulk(b"text" + plain(draw)), arguments)
    if way == 1:
        return CallAndReply("stralgo", Integer(count(draw)), arguments, {"len": True}, kinds=(int,))
    last = draw.chance(0.5)
    reply = table([(b"matches", _matches(draw, last)), (b"len", Integer(count(draw)))])
    return CallAndReply(
        "stralgo", reply, arguments, {"idx": True, "withmatchlen": last}, kinds=(dict,)
    )


def _time(draw: Draw) -> CallAndReply:
    seconds, micros = count(draw), draw.integer(0, 999999)
    reply = texts(b"%d" % seconds, b"%d" % micros)
    return CallAndReply("time", reply, kept=(seconds, micros), kinds=(tuple,))


def _lastsave(draw: Draw) -> CallAndReply:
    return CallAndReply("lastsave", Integer(draw.integer(1, 2**32)), kept=())


def _sort(draw: Draw) -> CallAndReply:
    width = draw.integer(2, 3)
    rows = draw.integer(0, 3)
    items = tuple(maybe(draw, bulk(draw)) for _ in range(rows * width))
    patterns = [f"w{at}_*" for at in range(width)]
    return CallAndReply(
        "sort", Array(items), ("k",), {"get": patterns, "groups": True}, kinds=(list,)
    )


def _scan(method: str, *arguments: object) -> Command:
    def build(draw: Draw) -> CallAndReply:
        reply = Array((Bulk(b"%d" % count(draw)), Array(some(draw, bulk))))
        return CallAndReply(method, reply, arguments, kinds=(tuple,))

    return build


def _hgetall(draw: Draw) -> CallAndReply:
    reply = table((field, bulk(draw)) for field in names(draw))
    return CallAndReply("hgetall", reply, ("k",), kinds=(dict,))


def _hscan(draw: Draw) -> CallAndReply:
    cursor = Bulk(b"%d" % count(draw))
    fields = names(draw)
    if draw.chance(0.3):
        reply = Array((cursor, texts(*fields)))
        return CallAndReply("hscan", reply, ("k",), {"no_values": True}, kinds=(tuple,))
    reply = Array((cursor, flat((Bulk(field), bulk(draw)) for field in fields)))
    return CallAndReply("hscan", reply, ("k",), kinds=(tuple,))


def _hrandfield(draw: Draw) -> CallAndReply:
    fields = names(draw)
    if draw.chance(0.3):
        return CallAndReply("hrandfield", texts(*fields), ("k", 3))
    entries = [(Bulk(field), bulk(draw)) for field in fields]
    return CallAndReply(
        "hrandfield", pairs(entries), ("k", 3), {"withvalues": True}, older=flat(entries)
    )


def _blpop(method: str) -> Command:
    return lambda draw: CallAndReply(
        method, maybe(draw, Array((bulk(draw), bulk(draw)))), (["k"],), {"timeout": 1}
    )


def _lmpop(draw: Draw) -> CallAndReply:
    reply = maybe(draw, Array((bulk(draw), Array((bulk(draw), *some(draw, bulk, 2))))))
    return CallAndReply("lmpop", reply, (1, "k"), {"direction": "LEFT", "count": 3})


def _lpos(draw: Draw) -> CallAndReply:
    if draw.chance(0.5):
        return CallAndReply("lpos", maybe(draw, Integer(count(draw))), ("k", "v"))
    return CallAndReply(
        "lpos", Array(some(draw, lambda draw: Integer(count(draw)))), ("k", "v"), {"count": 3}
    )


def _bools(method: str, key: str) -> Command:
    def build(draw: Draw) -> CallAndReply:
        content = [draw.chance(0.5) for _ in range(draw.integer(1, 3))]
        reply = Array(tuple(Integer(int(flag)) for flag in content))
        return CallAndReply(method, reply, (key, "a"), kept=tuple(content), kinds=(list,))

    return build


def _spop(draw: Draw) -> CallAndReply:
    return CallAndReply("spop", Set(tuple(map(Bulk, names(draw)))), ("k", 3))


def _config(draw: Draw) -> CallAndReply:
    reply = table((plain(draw) + b"%d" % at, Bulk(plain(draw))) for at in range(draw.integer(0, 3)))
    return CallAndReply("config_get", reply, kinds=(dict,))


VALUES: Final[dict[bytes, Command]] = {
    b"APPEND": _number("append", "k", "v"),
    b"BLMPOP": lambda draw: CallAndReply(
        "blmpop", _lmpop(draw).reply, (1, 1, "k"), {"direction": "LEFT"}
    ),
    b"BLPOP": _blpop("blpop"),
    b"BRPOP": _blpop("brpop"),
    b"CONFIG GET": _config,
    b"CONFIG SET": _done("config_set", "a", "b"),
    b"COPY": _flag("copy", "a", "b"),
    b"DECRBY": _number("decrby", "k", 3),
    b"DUMP": lambda draw: CallAndReply("dump", maybe(draw, bulk(draw)), ("k",), decodes=False),
    b"EXISTS": _number("exists", "k"),
    b"EXPIRE": _flag("expire", "k", 3),
    b"EXPIRETIME": _number("expiretime", "k"),
    b"FLUSHALL": _done("flushall"),
    b"GET": _value("get", "k"),
    b"GETDEL": _value("getdel", "k"),
    b"HEXISTS": _flag("hexists", "k", "f"),
    b"HGET": _value("hget", "k", "f"),
    b"HGETALL": _hgetall,
    b"HINCRBYFLOAT": _float("hincrbyfloat", "k", "f", 1.5),
    b"HKEYS": _list("hkeys", "k"),
    b"HMGET": _gaps("hmget", "k", ["f"]),
    b"HRANDFIELD": _hrandfield,
    b"HSCAN": _hscan,
    b"HVALS": _list("hvals", "k"),
    b"INCRBYFLOAT": _float("incrbyfloat", "k", 1.5),
    b"KEYS": _list("keys"),
    b"LASTSAVE": _lastsave,
    b"LCS": _lcs,
    b"LMPOP": _lmpop,
    b"LPOS": _lpos,
    b"LRANGE": _list("lrange", "k", 0, -1),
    b"LSET": _done("lset", "k", 0, "v"),
    b"MGET": _gaps("mget", ["k"]),
    b"MSETNX": _flag("msetnx", {"a": "b"}),
    b"OBJECT ENCODING": lambda draw: CallAndReply("object", Bulk(plain(draw)), ("ENCODING", "k")),
    b"PERSIST": _flag("persist", "k"),
    b"RANDOMKEY": _value("randomkey"),
    b"RENAME": _done("rename", "a", "b"),
    b"SCAN": _scan("scan"),
    b"SCRIPT EXISTS": _bools("script_exists", "a"),
    b"SDIFF": _set("sdiff", "a"),
    b"SET": _set_value,
    b"SINTER": _set("sinter", "a"),
    b"SMEMBERS": _set("smembers", "a"),
    b"SMISMEMBER": _bools("smismember", "k"),
    b"SORT": _sort,
    b"SPOP": _spop,
    b"SRANDMEMBER": _list("srandmember", "k", 3),
    b"SSCAN": _scan("sscan", "k"),
    b"STRALGO": _stralgo,
    b"SUNION": _set("sunion", "a"),
    b"TIME": _time,
    b"TTL": _number("ttl", "k"),
}
