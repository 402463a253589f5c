"""Reply generators for commands about the server and its clients, users, modules and functions."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.resp.inputs.frames import (
    NULL,
    Array,
    Bulk,
    Double,
    Frame,
    Integer,
    Set,
    Simple,
    Verbatim,
)
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import (
    PLAIN,
    CallAndReply,
    Command,
    bulk,
    count,
    flat,
    maybe,
    name,
    names,
    number,
    plain,
    some,
    table,
    texts,
)
from fuzzfarm.targets.toolkit.drawing import Draw

FLAGS: Final = (b"readonly", b"fast", b"write", b"denyoom", b"movablekeys")
CLIENT_NAMES: Final = (*PLAIN, b"", b"a=b", b"x=1,y=2", b"=")
"""Client names to generate. Redis allows any ASCII character from `!` to `~` in a name."""
ADDRESSES: Final = (
    b"127.0.0.1:50188",
    b"[::1]:50188",
    b"/tmp/redis.sock:0",
    b"/tmp/redis sock/redis.sock:0",
    b"/tmp/a=b/redis.sock:0",
)


def text(data: bytes) -> Verbatim:
    """Return `data` as a RESP3 verbatim string in the format `txt`."""
    return Verbatim(b"txt", data)


def client_line(draw: Draw) -> tuple[bytes, tuple[bytes, ...]]:
    """Generate one line of CLIENT LIST, and the fields that the parsed value must contain."""
    address, called = draw.choice(ADDRESSES), draw.choice(CLIENT_NAMES)
    content = [
        b"id=%d" % count(draw),
        b"addr=" + address,
        b"laddr=" + address,
        b"fd=%d" % draw.integer(-1, 1000),
        b"name=" + called,
        b"age=%d" % count(draw),
        b"idle=%d" % count(draw),
        b"flags=" + draw.choice((b"N", b"S", b"M", b"x", b"ub")),
        b"db=%d" % draw.integer(0, 15),
        b"sub=0 psub=0 ssub=0 multi=%d" % draw.integer(-1, 3),
        b"qbuf=26 qbuf-free=32742 argv-mem=10 multi-mem=0 obl=0 oll=0 omem=0 tot-mem=61466",
        b"events=" + draw.choice((b"r", b"rw", b"")),
        b"cmd=" + draw.choice((b"client|list", b"get", b"NULL", b"config|set")),
        b"user=" + draw.choice((b"default", b"alice", b"(superuser)", b"a=b")),
    ]
    if draw.chance(0.6):
        content.append(b"redir=-1 resp=%d" % draw.integer(2, 3))
    if draw.chance(0.5):
        content.append(b"lib-name=" + draw.choice(CLIENT_NAMES))
        content.append(b"lib-ver=" + draw.choice((b"", b"5.0.1", b"1=2")))
    if draw.chance(0.3):
        content.append(b"io-thread=0 tot-net-in=%d" % count(draw))
    return b" ".join(content), (address, called)


def _clients(draw: Draw) -> CallAndReply:
    lines = [client_line(draw) for _ in range(draw.integer(0, 3))]
    kept = tuple(word for _, words in lines for word in words)
    content = b"".join(line + b"\n" for line, _ in lines)
    return CallAndReply("client_list", text(content), kept=kept, kinds=(list,), size=len(lines))


def _client(draw: Draw) -> CallAndReply:
    line, kept = client_line(draw)
    return CallAndReply("client_info", text(line + b"\n"), kept=kept, kinds=(dict,))


def _info_value(draw: Draw) -> tuple[bytes, tuple[object, ...]]:
    """Generate the value of one INFO field, and the parts that the parsed value must contain."""
    way = draw.integer(0, 6)
    if way == 0:
        value = number(draw)
        return b"%d" % value, (value,)
    if way == 1:
        return b"%.2f" % (count(draw) / 4), ()
    if way == 2:
        word = plain(draw)
        return word, (word,)
    if way == 3:
        keys, expires = count(draw), count(draw)
        return b"keys=%d,expires=%d,avg_ttl=0" % (keys, expires), (keys, expires)
    if way == 4:
        delay = draw.choice((b"p50=1.003,p99=2.007,p99.9=2.007", b"count=3", b"calls=1,usec=2"))
        return delay, ()
    if way == 5:
        return draw.choice(
            (b"/etc/redis/redis=1.conf", b"/a,b=c/redis.conf", b"Linux 6.1 x86_64", b"", b"a:b:c")
        ), ()
    address = draw.choice((b"127.0.0.1", b"::1", b"host.example"))
    return b"ip=%b,port=6380,state=online,offset=%d,lag=1" % (address, count(draw)), (address,)


def _module_line(draw: Draw) -> tuple[bytes, tuple[object, ...]]:
    word = b"mod%d" % draw.integer(0, 99)
    line = b"module:name=%b,ver=%d,api=1,filters=0,usedby=[%b],using=[],options=[%b]"
    used = draw.choice((b"", b"a", b"a|b"))
    options = draw.choice((b"", b"handle-io-errors", b"handle-io-errors|no-implicit-signal"))
    return line % (word, draw.integer(1, 99999), used, options), (word,)


def _info(draw: Draw) -> CallAndReply:
    """Generate a reply to INFO. Field names are realistic, and only `module` lines repeat."""
    keys = (
        b"redis_version", b"redis_git_sha1", b"executable", b"config_file", b"db0", b"slave0",
        b"cmdstat_config|set", b"cmdstat_host:", b"errorstat_ERR", b"used_memory_human",
        b"latency_percentiles_usec_get", b"master0", b"unheard_of", b"io_thread_0", b"os",
    )  # fmt: skip
    lines, kept = [b"# Server"], list[object]()
    for key in dict.fromkeys(draw.choice(keys) for _ in range(draw.integer(0, 5))):
        if key == b"cmdstat_host:":
            lines.append(key + b"calls=1,usec=2")
            continue
        value, words = _info_value(draw)
        lines.append(b"%b:%b" % (key, value))
        kept += [key, *words]
        if draw.chance(0.2):
            lines += [b"", b"# Modules"]
    for _ in range(draw.integer(0, 2)):
        line, words = _module_line(draw)
        lines.append(line)
        kept += words
    content = b"".join(line + b"\r\n" for line in lines)
    return CallAndReply("info", text(content), kept=tuple(kept), kinds=(dict,))


def _slow_log(draw: Draw) -> CallAndReply:
    kept: list[object] = []
    decoded = [b"GET", b"a b", b"", b"caf\xc3\xa9", b"... (3 more bytes)"]

    def entry(draw: Draw) -> Frame:
        words = [draw.choice(decoded) for _ in range(draw.integer(1, 3))]
        numbers = [count(draw) for _ in range(3)]
        parts: list[Frame] = [Integer(value) for value in numbers]
        if draw.chance(0.2):  # Redis Enterprise adds the complexity of the command
            parts.append(Bulk(b"N=%d" % draw.integer(0, 9)))
        parts.append(texts(*words))
        kept.extend([*numbers, b" ".join(words)])
        if draw.chance(0.7):  # since Redis 4.0
            address, called = draw.choice(ADDRESSES), draw.choice(CLIENT_NAMES)
            parts += [Bulk(address), Bulk(called)]
            kept.extend([address, called])
        return Array(tuple(parts))

    reply = Array(some(draw, entry))
    return CallAndReply(
        "slowlog_get", reply, kept=tuple(kept), kinds=(list,), size=len(reply.items), decodes=False
    )


def _memory(draw: Draw) -> CallAndReply:
    content: list[tuple[bytes, Frame]] = [
        (b"peak.allocated", Integer(count(draw))),
        (b"total.allocated", Integer(count(draw))),
        (b"replication.backlog", Integer(0)),
        (b"dataset.percentage", Double(draw.integer(0, 800) / 8)),
        (b"fragmentation.bytes", Integer(number(draw))),
        (b"allocator-fragmentation.ratio", Double(1.25)),
    ]
    for at in range(draw.integer(0, 2)):
        inside = [(b"overhead.hashtable.main", Integer(count(draw)))]
        inside.append((b"overhead.hashtable.expires", Integer(count(draw))))
        content.append((b"db.%d" % at, table(inside)))
    if draw.chance(0.3):
        content.append((b"db.dict.rehashing.count", Integer(0)))
    return CallAndReply("memory_stats", table(content), kinds=(dict,))


def _patterns(draw: Draw, sign: bytes) -> bytes:
    return b" ".join(sign + plain(draw) for _ in range(draw.integer(0, 2)))


def _user(draw: Draw) -> CallAndReply:
    """Generate a reply to ACL GETUSER.

    Key patterns are a list before Redis 7.0, then one string.
    """
    if draw.chance(0.15):
        return CallAndReply("acl_getuser", NULL, ("alice",))
    commands = b" ".join(
        draw.choice((b"-@all", b"+@read", b"+get", b"-config|set", b"+@all"))
        for _ in range(draw.integer(1, 3))
    )
    kept = commands.split(b" ")
    passwords = texts(*(b"%064x" % count(draw) for _ in range(draw.integer(0, 2))))
    kept += [item.data for item in passwords.items if isinstance(item, Bulk)]
    flags = (b"on" if draw.chance(0.5) else b"off", *draw.choice(((), (b"nopass",))))
    kept += flags
    keys, channels = _patterns(draw, b"~"), _patterns(draw, b"&")
    kept += keys.split()
    new = draw.chance(0.7)
    content: list[tuple[bytes, Frame]] = [
        (b"flags", Set(tuple(map(Bulk, flags)))),
        (b"passwords", passwords),
        (b"commands", Bulk(commands)),
        (b"keys", Bulk(keys) if new else texts(*keys.split())),
    ]
    if new or draw.chance(0.5):
        content.append((b"channels", Bulk(channels) if new else texts(*channels.split())))
        kept += channels.split()
    if new:
        content.append((b"selectors", Array(some(draw, _selector, 2))))
    return CallAndReply("acl_getuser", table(content), ("alice",), kept=tuple(kept), kinds=(dict,))


def _selector(draw: Draw) -> Frame:
    content = [(b"commands", Bulk(b"-@all +get")), (b"keys", Bulk(_patterns(draw, b"~")))]
    return table([*content, (b"channels", Bulk(_patterns(draw, b"&")))])


def _log(draw: Draw) -> CallAndReply:
    kept: list[object] = []

    def entry(draw: Draw) -> Frame:
        line, _ = client_line(draw)
        times, what, age = draw.integer(1, 9), plain(draw), draw.integer(0, 9000) / 8
        kept.extend([times, what, age])
        content: list[tuple[bytes, Frame]] = [
            (b"count", Integer(times)),
            (b"reason", Bulk(draw.choice((b"auth", b"command", b"key", b"channel")))),
            (b"context", Bulk(draw.choice((b"toplevel", b"multi", b"lua", b"module")))),
            (b"object", Bulk(what)),
            (b"username", Bulk(b"alice")),
            (b"age-seconds", Double(age)),
            (b"client-info", Bulk(line)),
        ]
        if draw.chance(0.6):  # since Redis 7.2
            content.append((b"entry-id", Integer(count(draw))))
            content.append((b"timestamp-created", Integer(count(draw))))
        return table(content)

    reply = Array(some(draw, entry, 2))
    return CallAndReply("acl_log", reply, kept=tuple(kept), kinds=(list,), size=len(reply.items))


def _lines(method: str, *words: bytes) -> Command:
    return lambda draw: CallAndReply(
        method, Array(some(draw, lambda draw: Bulk(draw.choice(words)))), kinds=(list,)
    )


def _tracking(draw: Draw) -> CallAndReply:
    content: list[tuple[bytes, Frame]] = [
        (b"flags", Set((Bulk(draw.choice((b"on", b"off"))), Bulk(b"bcast")))),
        (b"redirect", Integer(draw.integer(-1, 9))),
        (b"prefixes", texts(*(plain(draw) for _ in range(draw.integer(0, 2))))),
    ]
    return CallAndReply("client_trackinginfo", table(content))


def _functions(draw: Draw) -> CallAndReply:
    def function(draw: Draw) -> Frame:
        flags = tuple(map(Bulk, draw.choice(((), (b"no-writes",), (b"allow-oom", b"no-writes")))))
        content: list[tuple[bytes, Frame]] = [
            (b"name", Bulk(plain(draw))),
            (b"description", maybe(draw, Bulk(plain(draw)))),
            (b"flags", Set(flags)),
        ]
        return table(content)

    def library(draw: Draw) -> Frame:
        content: list[tuple[bytes, Frame]] = [
            (b"library_name", Bulk(plain(draw))),
            (b"engine", Bulk(b"LUA")),
            (b"functions", Array(some(draw, function, 2))),
        ]
        if draw.chance(0.5):
            content.append((b"library_code", Bulk(b"#!lua name=lib\n return 1")))
        return table(content)

    return CallAndReply("function_list", Array(some(draw, library, 2)), kinds=(list,))


def _running_function(draw: Draw) -> CallAndReply:
    called = plain(draw)
    running: list[tuple[bytes, Frame]] = [
        (b"name", Bulk(called)),
        (b"command", texts(b"fcall", called, b"0", *names(draw))),
        (b"duration_ms", Integer(count(draw))),
    ]
    sizes = table((key, Integer(count(draw))) for key in (b"libraries_count", b"functions_count"))
    engines = table((engine, sizes) for engine in (b"LUA", b"HELLO")[: draw.integer(0, 2)])
    reply = table([(b"running_script", maybe(draw, table(running))), (b"engines", engines)])
    return CallAndReply("function_stats", reply)


def _modules(draw: Draw) -> CallAndReply:
    def module(draw: Draw) -> Frame:
        content: list[tuple[bytes, Frame]] = [
            (b"name", Bulk(plain(draw))),
            (b"ver", Integer(count(draw))),
        ]
        if draw.chance(0.5):
            content += [(b"path", Bulk(b"/m.so")), (b"args", texts(*names(draw, 2)))]
        return table(content)

    return CallAndReply("module_list", Array(some(draw, module)), kinds=(list,))


def _object(draw: Draw) -> CallAndReply:
    content = b"Value at:0x7f%06x refcount:%d encoding:%b serializedlength:%d lru:%d" % (
        draw.integer(0, 2**24 - 1),
        draw.integer(1, 2**31 - 1),
        draw.choice((b"int", b"embstr", b"quicklist")),
        count(draw),
        count(draw),
    )
    content += b" lru_seconds_idle:%d" % count(draw)
    if draw.chance(0.3):
        content += b" ql_nodes:1 ql_avg_node:3.00 ql_listpack_max:-2 ql_compressed:0"
    return CallAndReply("debug_object", Simple(content.decode()), ("k",), kept=())


def _killed(draw: Draw) -> CallAndReply:
    if draw.chance(0.5):
        return CallAndReply("client_kill", Simple("OK"), ("127.0.0.1:1",), kept=(True,))
    return CallAndReply("client_kill_filter", Integer(count(draw)), ("3",), kinds=(int,))


def _channels(draw: Draw) -> CallAndReply:
    entries = [(Bulk(channel), Integer(count(draw))) for channel in names(draw)]
    return CallAndReply("pubsub_numsub", flat(entries), kinds=(list,), size=len(entries))


def _started(method: str, content: str) -> Command:
    return lambda _draw: CallAndReply(method, Simple(content), kept=())


def _role(draw: Draw) -> CallAndReply:
    replicas = some(draw, lambda draw: texts(b"127.0.0.1", b"6380", b"%d" % count(draw)), 2)
    return CallAndReply("role", Array((Bulk(b"master"), Integer(count(draw)), Array(replicas))))


SERVERS: Final[dict[bytes, Command]] = {
    b"ACL CAT": _lines("acl_cat", b"read", b"write", b"keyspace"),
    b"ACL GENPASS": lambda draw: CallAndReply("acl_genpass", Bulk(b"%064x" % count(draw))),
    b"ACL GETUSER": _user,
    b"ACL LIST": _lines("acl_list", b"user default on nopass sanitize-payload ~* &* +@all"),
    b"ACL LOG": _log,
    b"ACL USERS": _lines("acl_users", b"default", b"alice", b"caf\xc3\xa9"),
    b"ACL WHOAMI": lambda draw: CallAndReply("acl_whoami", Bulk(plain(draw))),
    b"BGREWRITEAOF": _started("bgrewriteaof", "Background append only file rewriting started"),
    b"BGSAVE": _started("bgsave", "Background saving started"),
    b"CLIENT GETNAME": lambda draw: CallAndReply(
        "client_getname", maybe(draw, Bulk(draw.choice(CLIENT_NAMES)))
    ),
    b"CLIENT ID": lambda draw: CallAndReply("client_id", Integer(count(draw)), kinds=(int,)),
    b"CLIENT INFO": _client,
    b"CLIENT KILL": _killed,
    b"CLIENT LIST": _clients,
    b"CLIENT TRACKINGINFO": _tracking,
    b"DEBUG OBJECT": _object,
    b"ECHO": lambda draw: CallAndReply("echo", bulk(draw), ("x",)),
    b"FUNCTION LIST": _functions,
    b"FUNCTION STATS": _running_function,
    b"INFO": _info,
    b"MEMORY STATS": _memory,
    b"MODULE LIST": _modules,
    b"PING": lambda _draw: CallAndReply("ping", Simple("PONG"), kept=(True,), kinds=(bool,)),
    b"PUBSUB CHANNELS": lambda draw: CallAndReply(
        "pubsub_channels", texts(*names(draw)), kinds=(list,)
    ),
    b"PUBSUB NUMSUB": _channels,
    b"ROLE": _role,
    b"SCRIPT LOAD": lambda draw: CallAndReply("script_load", Bulk(b"%040x" % count(draw)), ("x",)),
    b"SLOWLOG GET": _slow_log,
    b"TYPE": lambda draw: CallAndReply(
        "type", Simple(draw.choice(("none", "hash", "zset"))), ("k",)
    ),
    b"XGROUP CREATE": lambda _draw: CallAndReply(
        "xgroup_create", Simple("OK"), ("s", "g"), kept=(True,), kinds=(bool,)
    ),
    b"UNLINK": lambda draw: CallAndReply("unlink", Integer(count(draw)), ("k",), kinds=(int,)),
    b"MOVE": lambda draw: CallAndReply(
        "move", Integer(draw.integer(0, 1)), ("k", 1), kinds=(bool,)
    ),
    b"EVAL": lambda draw: CallAndReply(
        "eval", Array((bulk(draw), Bulk(name(draw)))), ("return", 0)
    ),
}
