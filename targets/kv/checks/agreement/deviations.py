"""The known deviations: differences between two servers that are not a bug in either."""

from __future__ import annotations

import re
from collections.abc import Container, Sequence
from typing import Final

from fuzzfarm.targets.kv.checks.compare import Terms, named
from fuzzfarm.targets.kv.inputs import supported_commands
from fuzzfarm.targets.kv.inputs.commands import Command
from fuzzfarm.targets.kv.inputs.dialog import Step, life_ms
from fuzzfarm.targets.kv.inputs.sendable import SendableStep
from fuzzfarm.targets.toolkit.deviations import Exemption, declare
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, Reply

ANY_ORDER: Final = b"nondeterministic_output_order"
PAIRS: Final = frozenset({"HGETALL"})
"""The commands that reply with pairs of names and values in any order."""
NEAR: Final = frozenset(
    {"GEOSEARCH", "GEORADIUS", "GEORADIUS_RO", "GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO"}
)
"""The geospatial search commands. With ANY, they stop as soon as they have enough results."""
SETS: Final = NEAR | {"SPOP", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER", "KEYS"}
"""The commands whose reply has no documented order, even if COMMAND does not mark them so."""
SORTS: Final = ("SORT", "SORT_RO")
TIMES: Final = {
    **{"TTL": 1000, "EXPIRETIME": 1000, "HTTL": 1000, "HEXPIRETIME": 1000},
    **{"PTTL": 1, "PEXPIRETIME": 1, "HPTTL": 1, "HPEXPIRETIME": 1},
}
"""For each command that returns a time, the unit of that time in milliseconds."""
_NEW: Final = re.compile(
    rb"ERR (syntax error|wrong number of arguments|Invalid stream ID|unsupported|.*must be positive"
    rb"|unknown type name|The XGROUP subcommand|Unknown subcommand|decrement would overflow)"
)
_WORD: Final = re.compile(rb".[A-Za-z]+\0|[iu][0-9]+\0", re.DOTALL)
"""A pattern for an option or a BITFIELD type that is followed by a NUL byte."""
_RANGE: Final = re.compile(rb"\[[^\]]*(?:-[\x80-\xff]|[\x80-\xff]-)")
CHANGING: Final = (
    b"idle",
    b"inactive",
    b"seen-time",
    b"active-time",
    b"radix-tree-keys",
    b"radix-tree-nodes",
)
"""The reply fields that depend on elapsed time or on the internal memory layout."""


def terms_of(command: Command, words: Sequence[bytes], slow_ms: int, *, sets: bool) -> Terms:
    """Return the rules for comparing two replies to a command.

    Times may differ by `slow_ms`, the duration of the run. `sets` is true if a key may hold a set.
    """
    name = command.name
    if name in SORTS:
        loose = _is_loosely_sorted(words, sets=sets)
        return Terms(unordered=loose, some=loose and b"LIMIT" in map(bytes.upper, words[2:]))
    chosen = name in SETS and bool({b"WITHSCORES", b"WITHVALUES"} & {w.upper() for w in words[2:]})
    return Terms(
        unordered=ANY_ORDER in command.tips or name in SETS,
        some=name in NEAR and b"ANY" in map(bytes.upper, words[2:]),
        pairs=name in PAIRS or chosen,
        slack=1 + slow_ms // TIMES[name] if name in TIMES else 0,
    )


def _is_loosely_sorted(words: Sequence[bytes], *, sets: bool) -> bool:
    """Return whether the order of a SORT BY is unspecified.

    That is so for ties with ALPHA, and for a set with a pattern that turns sorting off.
    """
    upper = [word.upper() for word in words]
    if b"BY" not in upper[2:-1]:
        return False
    return b"ALPHA" in upper or (sets and b"*" not in words[upper.index(b"BY", 2) + 1])


def _cursor(words: Sequence[bytes], mine: Reply, theirs: Reply) -> bool:
    lists = isinstance(mine, list) and isinstance(theirs, list)
    return lists and words[0].upper() in (b"SCAN", b"HSCAN", b"SSCAN", b"ZSCAN")


def _ages(words: Sequence[bytes], mine: Reply, theirs: Reply) -> bool:
    about = words[0].upper() in (b"XPENDING", b"XINFO")
    return about and _without(mine, CHANGING) == _without(theirs, CHANGING)


def _without(reply: Reply, names: Container[Reply]) -> Reply:
    """Return the reply with None for the values of the named fields and for XPENDING idle times."""
    if not isinstance(reply, list):
        return reply
    found = [_without(item, names) for item in reply]
    for index, name in enumerate(reply[:-1]):
        if name in names:
            found[index + 1] = None
    if len(found) in (3, 4) and all(isinstance(item, int) for item in found[-2:]):
        found[-2] = None  # the idle time or delivery time of a pending entry
    return found


def _made_consumers(words: Sequence[bytes], mine: Reply, theirs: Reply) -> bool:
    """Excuse servers before 7.2, which created a consumer only once it had received an entry."""
    version = supported_commands.current().version
    if not version or version >= (7, 2) or isinstance(mine, Refusal) or isinstance(theirs, Refusal):
        return False
    command = [word.upper() for word in words[:2]]
    if command == [b"XINFO", b"CONSUMERS"] or command[0] == b"XGROUP":
        return True
    names = (*CHANGING, b"consumers")
    return command[0] == b"XINFO" and _without(mine, names) == _without(theirs, names)


def _is_older(words: Sequence[bytes], mine: Reply, theirs: Reply) -> bool:
    """Excuse servers before 7.2, which lack newer options, argument checks and reply fields."""
    if (
        not supported_commands.current().version < (7, 2)
        or not supported_commands.current().version
    ):
        return False
    refusals = [reply for reply in (mine, theirs) if isinstance(reply, Refusal)]
    if refusals:
        return any(_NEW.match(refusal) for refusal in refusals)
    if words[0].upper() == b"XAUTOCLAIM":
        return isinstance(mine, list) and len(mine) == 2
    if words[0].upper() == b"XCLAIM":  # deleted entries were returned as nil and stayed pending
        return isinstance(mine, list) and None in mine
    return named(mine) < named(theirs)


def _is_start_alone(words: Sequence[bytes], _mine: Reply, _theirs: Reply) -> bool:
    return words[0].upper() == b"BITCOUNT" and len(words) == 3


def _is_last_entry(words: Sequence[bytes], _mine: Reply, _theirs: Reply) -> bool:
    return words[0].upper() == b"XREAD" and b"+" in words


def _is_new_to_scans(words: Sequence[bytes], _mine: Reply, _theirs: Reply) -> bool:
    upper = {word.upper() for word in words}
    scans = words[0].upper().endswith(b"SCAN")
    return scans and bool(upper & {b"TYPE", b"NOSCORES", b"NOVALUES"})


def _is_cut(words: Sequence[bytes], mine: Reply, theirs: Reply) -> bool:
    refused = isinstance(mine, Refusal) != isinstance(theirs, Refusal)
    return refused and any(_WORD.match(word) for word in words)


def _is_signed(words: Sequence[bytes], _mine: Reply, _theirs: Reply) -> bool:
    """Return whether a pattern has a character range that starts or ends above byte 127."""
    matches = words[0].upper() == b"KEYS" or b"MATCH" in {word.upper() for word in words}
    return matches and any(_RANGE.search(word) for word in words[1:])


def _is_about_counters(mine: Reply, theirs: Reply) -> bool:
    names = (*CHANGING, b"entries-read", b"lag")
    return _without(mine, names) == _without(theirs, names)


def _have_scores(members: Reply) -> bool:
    """Return whether a flat list of members and scores has more than one distinct score."""
    return isinstance(members, list) and len({*map(str, members[1::2])}) > 1


def _ends_a_field(steps: Sequence[Step | SendableStep]) -> bool:
    sendable = (one for one in steps if isinstance(one, SendableStep))
    return any(one.command.group == "hash" and life_ms(one.step.words) for one in sendable)


DECLARED: Final = (
    Exemption("ranges in patterns", "bytes above 127 may be signed or unsigned in C", _is_signed),
    Exemption("options with a NUL", "some servers read an option only up to a NUL byte", _is_cut),
    Exemption(
        "SCAN: its steps",
        "the number of results per call depends on the internal encoding",
        _cursor,
    ),
    Exemption("streams: ages", "idle times and radix tree sizes are not specified", _ages),
    Exemption(
        "older than 7.2",
        "the documentation lists these options and limits as later additions",
        _is_older,
    ),
    Exemption(
        "consumers before 7.2",
        "a consumer was created only once it had received an entry",
        _made_consumers,
    ),
    Exemption("BITCOUNT with a start alone", "this form is new in Valkey 8", _is_start_alone),
    Exemption(
        "XREAD from +",
        "Redis 7.4 and later return the last entry, and Valkey returns nothing",
        _is_last_entry,
    ),
    Exemption(
        "SCAN: options", "Valkey 8 and 9 added options, and reject unknown types", _is_new_to_scans
    ),
)
"""The deviations of single replies. Each predicate receives the command and both replies."""
BY_LETTERS: Final = Exemption(
    "ranges by letters",
    "lexicographic ranges are documented as unspecified if scores differ",
    _have_scores,
)
"""The deviation of lexicographic ranges. Its predicate receives the key's members and scores."""
COUNTED: Final = Exemption(
    "ENTRIESREAD above what was added",
    "Valkey keeps the given number, and Redis 8.2 and later cap it",
    _is_about_counters,
)
"""The deviation of sequences that set ENTRIESREAD. Its predicate receives both replies."""
ENDED_FIELDS: Final = Exemption(
    "HLEN behind the end of a field",
    "HLEN counts an expired field until the server has removed it",
    _ends_a_field,
)
"""The deviation of HLEN after a field has expired. Its predicate receives all steps."""
declare((*DECLARED, BY_LETTERS, COUNTED, ENDED_FIELDS))


def claims(words: Sequence[bytes]) -> bool:
    """Return whether a command sets the ENTRIESREAD counter of a consumer group."""
    upper = [word.upper() for word in words]
    return upper[0] == b"XGROUP" and b"ENTRIESREAD" in upper[4:-1]


def is_excused(
    words: Sequence[bytes], mine: Reply, theirs: Reply, *, claimed: bool = False
) -> bool:
    """Return whether a difference between two replies is a known deviation.

    `claimed` is true if a command in the sequence sets ENTRIESREAD.
    """
    return any(exemption.excuses(words, mine, theirs) for exemption in DECLARED) or (
        claimed and words[0].upper() == b"XINFO" and COUNTED.excuses(mine, theirs)
    )
