"""The rules by which the clues in a definition make it a candidate for a built-in target."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.suggesting import store_methods
from fuzzfarm.targets.frontends.pyfunction.suggesting.candidates import parameters
from fuzzfarm.targets.frontends.pyfunction.suggesting.clues import Clues, is_stub
from fuzzfarm.targets.frontends.pyfunction.suggesting.signs import Sign

_WRITES: Final = r"\b(?:encode|serial|dump|write|format|pack\b|build|send|emit|make|create)"
_READS: Final = r"\b(?:pars|read|decod|load|unpack|feed|deserial|validat|from|next|recv|receive)"
_OF_SQL: Final = r"sql|\bquery\b|statement|\bstmt"
_NO_STORE: Final = r"\b(?:dummy|null|no ?op|fake|mock|stub|black hole|headers?$|cache control$)"
_OF_STORES: Final = r"cach|\blru|key.value|\bkv\b|(?<!file )storage|\ba (?:\w+ )?store\b| stores?$"
_MOST_METHODS: Final = 25
"""The number of methods above which a class is taken for a facade with many jobs."""


class Evidence(NamedTuple):
    """The reasons to try a definition with one target. `Candidate` describes the shared fields."""

    points: int
    """The rank among the candidates of the target. More points are tried first."""
    is_likely: bool
    shape: str = ""
    methods: Mapping[str, str] = {}
    made_with: int = 0
    """The number of arguments that the target can pass to the class of a method."""


def _may_read_stream(clues: Clues) -> bool:
    """Return whether a definition has the form of a parser. Its class may take the stream."""
    if clues.scope.is_class:
        return "feed" in clues.methods
    if clues.is_named(_WRITES) or (clues.owner and "feed" in clues.package.methods(clues.owner)):
        return False
    return clues.takes(1) or (clues.is_named(_READS) and clues.required <= 2)


def _resp(clues: Clues) -> Evidence | None:
    if not (_may_read_stream(clues) and clues.has(Sign.STAR)):
        return None
    is_about_resp = clues.is_about(r"\bresp\d?\b|redis|valkey")
    hints = (clues.has(Sign.DOLLAR), clues.has(Sign.LINES), is_about_resp)
    if sum(hints) < 2 and not clues.has_own(Sign.STAR, Sign.LINES):
        return None
    is_reader = clues.scope.is_class or clues.is_named(_READS)
    has_markers = clues.has_own(Sign.STAR, Sign.DOLLAR)
    is_likely = has_markers and (is_reader or clues.has_own(Sign.LINES))
    is_likely = is_likely or (is_reader and clues.is_about(r"\bresp\d?\b") and clues.takes(1))
    return Evidence(is_about_resp + is_reader + has_markers, is_likely)


def _sql(clues: Clues) -> Evidence | None:
    if not (clues.parameters and clues.required <= 2):
        return None
    is_named = clues.mentions(
        "normali[sz]|digest|fingerprint|obfuscat|redact|saniti[sz]|scrub|mask|anonymi|literals"
    )
    is_of_sql = clues.is_about(_OF_SQL)
    if is_named or is_of_sql:
        replaces = clues.has(Sign.PLACEHOLDER, Sign.LITERALS)
    else:
        replaces = clues.takes(1) and clues.has_own(Sign.PLACEHOLDER) and clues.has(Sign.LITERALS)
    if not (replaces or (is_named and is_of_sql)) or not clues.has_result:
        return None
    is_likely = is_named and replaces and clues.is_about(r"sql|statement")
    if clues.parameters[0] == "sql" and clues.has_own(Sign.PLACEHOLDER, Sign.LITERALS):
        is_likely = is_likely or clues.takes(1)
    return Evidence(2 * is_named + is_of_sql + replaces + clues.takes(1), is_likely)


def _path(clues: Clues) -> Evidence | None:
    if not (clues.takes(2) or (clues.owner and clues.takes(1))):
        return None
    is_own = clues.has_own(Sign.JOINS_PATHS)
    takes_root = any(re.search("root|base$|dir|folder", name) for name in clues.parameters[:2])
    if not (is_own or ((takes_root or clues.owner) and clues.has(Sign.JOINS_PATHS))):
        return None
    # A helper that only joins paths has never promised to stay in its root.
    is_exposed = clues.mentions(r"\bur[li]\b|request|untrusted|client|travers|\bstatic|\bsafe")
    is_exposed = is_exposed or clues.has_own(Sign.TAKES_URL)
    confines = clues.has(Sign.CONFINES_PATHS)
    if not (confines or is_exposed) or clues.has_own(Sign.CHANGES_FILES) or not clues.has_result:
        return None
    is_named = clues.is_named(r"resolve|join|translate|locate|lookup|(?:to |2)(?:file|fs|path)")
    checks = clues.has_own(Sign.CONFINES_PATHS, Sign.NORMALIZES_PATHS)
    is_likely = is_own and is_named and (confines or clues.has(Sign.NORMALIZES_PATHS))
    is_likely = is_likely or (is_own and checks and is_exposed and takes_root)
    points = 2 * is_own + confines + checks + is_exposed + is_named + takes_root
    return Evidence(points, is_likely, made_with=1)


def _packet_reader(clues: Clues) -> Evidence | None:
    if not (_may_read_stream(clues) and clues.has(Sign.LITTLE_ENDIAN)):
        return None
    is_of_packets = clues.mentions("packet") or clues.has_own(Sign.PACKETS)
    is_of_mysql = clues.is_about("mysql|maria")
    is_own = clues.has_own(Sign.LITTLE_ENDIAN)
    if not (is_of_packets or is_of_mysql or is_own):
        return None
    is_reader = clues.scope.is_class or (clues.is_named(_READS) and clues.is_named("packets?$"))
    points = is_reader + is_of_packets + is_of_mysql + is_own
    return Evidence(points, is_reader and is_of_mysql and is_own, "(?!statement_id|classify)")


def _statement_id(clues: Clues) -> Evidence | None:
    # Every reader of a 32-bit number fits this shape.
    if not (clues.takes(1) and clues.mentions("stmt|statement|prepared")):
        return None
    if clues.is_named(_WRITES) or not clues.has(Sign.LITTLE_ENDIAN):
        return None
    is_named = clues.is_named("(?:stmt|statement) id")
    return Evidence(2 + 2 * is_named, is_named, "statement_id")


def _classifier(clues: Clues) -> Evidence | None:
    if not (clues.takes(1) and clues.has(Sign.SQL_VERB) and clues.has_result):
        return None
    is_named = clues.mentions(r"classif|\bis (?:read|write)|read.?only|rout|primary|replica")
    is_own = clues.has_own(Sign.SQL_VERB)
    takes_statement = re.search("sql|query|statement|stmt|text|payload", clues.parameters[0])
    if not (is_named or clues.has_own(Sign.ROUTING) or (is_own and takes_statement)):
        return None
    return Evidence(2 * is_named + is_own, is_named and clues.mentions(_OF_SQL), "classify")


def _wasm(clues: Clues) -> Evidence | None:
    # A function that recognizes file types knows the magic number too.
    if not clues.takes(1) or clues.is_named(rf"{_WRITES}|^is |sniff|guess|detect|type"):
        return None
    is_reader = clues.is_named(_READS)
    has_magic = clues.has(Sign.WASM_MAGIC)
    is_about_wasm = clues.is_about("wasm|webassembly")
    if not (has_magic or (is_reader and clues.mentions("wasm|webassembly"))):
        return None
    return Evidence(2 * has_magic + is_reader + is_about_wasm, has_magic and is_reader)


def _kv(clues: Clues) -> Evidence | None:
    if not clues.methods or clues.is_named(_NO_STORE):
        return None
    is_dict = clues.inherits(r"\b(?:\w*[dD]ict|MutableMapping)\b")
    names = store_methods.of_store(clues.methods, is_dict=is_dict)
    methods = [clues.methods[name] for name in (names or {}).values() if name in clues.methods]
    if not (names and methods) or any(is_stub(it.scope) for it in methods) or _gossip(clues):
        return None
    guessed = store_methods.unusual(names)
    is_named = clues.is_named(r"(?:cache|stor(?:e|age)|\bkv|\bdb)$|key value")
    is_store = clues.has_own(Sign.EXPIRY) or clues.is_about(_OF_STORES)
    # Headers, settings and registries are mappings too, and have rules of their own for keys.
    is_plain = not (guessed or is_dict or "__setitem__" in clues.methods)
    takes_key = "key" in parameters(methods[0])[0][0].arg
    if not (is_named or is_store or is_plain or (guessed and takes_key)):
        return None
    writer = methods[0].scope.parent or clues.scope
    is_client = clues.has_own(Sign.CLIENT) or Sign.CLIENT in clues.signs.own(writer)
    is_local = not (is_client or clues.mentions("redis|valkey|memcache|mongo|postgres|mysql"))
    is_small = len(clues.methods) <= _MOST_METHODS
    is_sure = (takes_key or not guessed) if is_named else (is_plain and is_small and takes_key)
    points = 2 * is_named + is_store + is_plain + 2 * is_local
    return Evidence(points, is_local and is_sure, methods=guessed)


def _gossip(clues: Clues) -> Evidence | None:
    ticks = clues.has_method("(?:on_)?tick|step$")
    is_driven = ticks and clues.has_method("receive|handle(?:_message)?$|on_message")
    has_members = clues.has_method(r"\w*members$|(?:alive|live)(?:_nodes)?$")
    is_named = bool(clues.methods) and clues.mentions(r"gossip|\bswim\b")
    if not (is_driven or (has_members and (is_named or "run" in clues.methods))):
        return None
    has_peers = is_named or clues.has_own(Sign.PEERS)
    is_likely = has_peers and (has_members or is_named)
    return Evidence(is_driven + has_members + has_peers, is_likely)


def _has_cron_syntax(clues: Clues) -> bool:
    return clues.has(Sign.STAR, Sign.SPLITS, Sign.CALENDAR)


def _cron_function(clues: Clues) -> Evidence | None:
    """Recognize a function that returns the next time, whether a time is due, or such a test."""
    has_fields = {"minute", "hour"} <= set(clues.parameters)
    if not (clues.parameters and (clues.required <= 2 or has_fields)):
        return None
    is_named = has_fields or clues.is_named(r"\bnext|\bdue\b|match|\bnow\b|fire|^cron(?:tab)?$")
    has_syntax = _has_cron_syntax(clues)
    uses_library = clues.has_own(Sign.CRON) and (is_named or clues.takes(2))
    if not (has_syntax or uses_library) or not clues.has_result:
        return None
    is_of_cron = clues.is_about(r"\bcron")
    has_calendar = clues.has_own(Sign.CALENDAR)
    points = 2 * is_named + has_syntax + is_of_cron + has_calendar
    is_likely = has_syntax and is_named and (is_of_cron or has_calendar)
    return Evidence(points, is_likely, made_with=3)


def _scheduler(clues: Clues) -> Evidence | None:
    adds = clues.has_method("add|register|schedule|every|cron|call_(?:at|later)|enter")
    if not (adds and clues.has_method("remove|cancel|unschedule|unregister|delete|drop")):
        return None
    runs = clues.has_method(r"(?:\w+_)?(?:due|pending)|tick|poll")
    is_named = clues.is_named(r"scheduler|\bcron|timer")
    reads_cron = _has_cron_syntax(clues) or clues.has_own(Sign.CRON)
    is_small = len(clues.methods) <= _MOST_METHODS
    if not (is_named or (is_small and (runs or reads_cron))):
        return None
    is_sure = (runs or reads_cron) if is_named else (runs and reads_cron)
    is_likely = is_sure and not clues.has_own(Sign.CLIENT)
    return Evidence(1 + runs + is_named + 2 * reads_cron, is_likely)


RULES: Final[tuple[tuple[str, Callable[[Clues], Evidence | None]], ...]] = (
    ("resp", _resp),
    ("sql", _sql),
    ("path", _path),
    ("mysql", _packet_reader),
    ("mysql", _statement_id),
    ("mysql", _classifier),
    ("wasm", _wasm),
    ("kv", _kv),
    ("gossip", _gossip),
    ("scheduler", _cron_function),
    ("scheduler", _scheduler),
)
