"""Known deviations are accepted exactly where they are declared."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.kv.checks.agreement.deviations import DECLARED, claims, is_excused, terms_of
from fuzzfarm.targets.kv.checks.compare import Terms, difference
from fuzzfarm.targets.kv.inputs import supported_commands
from fuzzfarm.targets.kv.inputs.commands import Command
from fuzzfarm.targets.kv.inputs.supported_commands import Repertoire
from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal

SYNTAX = Refusal(b"ERR syntax error")
GROUP = [b"consumers", 1]
ENTRY = [b"1-0", [b"a", b"1"]]
NEAR = Terms(unordered=True, some=True)
STREAM = [b"length", 1, b"groups", 0]


@pytest.mark.parametrize(
    ("version", "line", "mine", "theirs", "excused"),
    [
        ((6, 2, 14), b"SET s 1 NX GET", SYNTAX, None, True),
        ((7, 2, 4), b"SET s 1 NX GET", SYNTAX, None, False),
        ((), b"SET s 1 NX GET", SYNTAX, None, False),
        ((6, 2, 14), b"GET s", Refusal(b"WRONGTYPE x"), None, False),
        ((6, 2, 14), b"XGROUP SETID x g 0 y", Refusal(b"NOGROUP x"), SYNTAX, True),
        ((7, 2, 4), b"XGROUP SETID x g 0 y", Refusal(b"NOGROUP x"), SYNTAX, False),
        ((6, 2, 14), b"XCLAIM x g c 0 1-0 2-0", [ENTRY, None], [ENTRY], True),
        ((6, 2, 14), b"XCLAIM x g c 0 1-0 2-0", [ENTRY], [], False),
        ((7, 2, 4), b"XCLAIM x g c 0 1-0 2-0", [ENTRY, None], [ENTRY], False),
        ((6, 2, 14), b"XINFO STREAM x", STREAM, [*STREAM, b"entries-added", 1], True),
        ((6, 2, 14), b"XINFO STREAM x", [*STREAM, b"entries-added", 1], STREAM, False),
        ((7, 2, 4), b"XINFO GROUPS x", [[b"idle", 1, b"lag", 1]], [[b"idle", 9, b"lag", 1]], True),
        ((7, 2, 4), b"XINFO GROUPS x", [[b"idle", 1, b"lag", 1]], [[b"idle", 9, b"lag", 2]], False),
        (
            (7, 0, 15),
            b"XINFO GROUPS x",
            [[*GROUP, b"lag", 1]],
            [[b"consumers", 2, b"lag", 1]],
            True,
        ),
        (
            (7, 0, 15),
            b"XINFO GROUPS x",
            [[*GROUP, b"lag", 1]],
            [[b"consumers", 2, b"lag", 0]],
            False,
        ),
        (
            (7, 2, 4),
            b"XINFO GROUPS x",
            [[*GROUP, b"lag", 1]],
            [[b"consumers", 2, b"lag", 1]],
            False,
        ),
        ((7, 0, 15), b"XGROUP CREATECONSUMER x g c", 1, 0, True),
        ((7, 2, 4), b"XINFO STREAM x FULL", [[b"1-0", 5, 1]], [[b"1-0", 9, 1]], True),
        ((7, 2, 4), b"XINFO STREAM x FULL", [[b"1-0", 5, 1]], [[b"1-0", 9, 2]], False),
        ((7, 2, 4), b"XREAD STREAMS x +", [ENTRY], None, True),
        ((7, 2, 4), b"XREAD STREAMS x 0", [ENTRY], None, False),
        ((7, 2, 4), b"KEYS [a-\xccc]*", [b"s"], [], True),
        ((7, 2, 4), b"KEYS [a-c\xcc]*", [b"s"], [], False),
        ((7, 2, 4), b"BITCOUNT s 1", SYNTAX, 0, True),
        ((7, 2, 4), b"BITCOUNT s 1 2", SYNTAX, 0, False),
        ((7, 2, 4), b"SCAN 0", [b"3", [b"s"]], [b"0", [b"s", b"h"]], True),
        ((7, 2, 4), b"SCAN 0", [b"3", [b"s"]], Line(b"OK"), False),
        ((7, 2, 4), b"SET s 1 GET\0x", SYNTAX, None, True),
        ((7, 2, 4), b"SET s 1 GET\0x", b"1", b"2", False),
        ((7, 2, 4), b"SET s a\0b", SYNTAX, None, False),
        ((7, 2, 4), b"BITFIELD s GET u1\0 0", SYNTAX, [0], True),
        ((7, 2, 4), b"INCRBY s 1\0", SYNTAX, 1, False),
    ],
)
def test_a_known_deviation_applies_only_within_its_bounds(
    version, line, mine, theirs, excused
) -> None:
    supported_commands.offer(lambda: Repertoire({}, version))
    assert is_excused(line.split(), mine, theirs) is excused


@pytest.mark.parametrize(
    ("line", "sets", "terms"),
    [
        (b"SORT l", True, Terms()),
        (b"SORT l BY nosort", False, Terms()),
        (b"SORT l BY nosort LIMIT 0 1", False, Terms()),
        (b"SORT l BY nosort", True, Terms(unordered=True)),
        (b"SORT l BY nosort LIMIT 0 1", True, Terms(unordered=True, some=True)),
        (b"SORT l BY w_*", True, Terms()),
        (b"SORT l ALPHA LIMIT 0 1", True, Terms()),
        (b"SORT_RO l by w_* alpha", False, Terms(unordered=True)),
        (b"SORT_RO l by w_* limit 0 1 alpha", False, Terms(unordered=True, some=True)),
        (b"GEOSEARCH z FROMMEMBER a BYRADIUS 1 m COUNT 1", False, Terms(unordered=True)),
        (b"GEOSEARCH z FROMMEMBER a BYRADIUS 1 m COUNT 1 ANY", False, NEAR),
    ],
)
def test_replies_without_a_documented_order_may_come_in_any_order(line, sets, terms) -> None:
    words = line.split()
    command = Command((words[0],), "generic", (), (1, 0, 0), frozenset(), frozenset())
    assert terms_of(command, words, 0, sets=sets) == terms


def test_a_random_selection_must_still_have_the_right_size() -> None:
    terms = Terms(unordered=True, some=True)
    assert difference([b"a"], [b"b"], terms) == ""
    assert difference([], [b"b"], terms) == "fewer items"
    assert difference(None, [b"b"], terms) == "nothing instead of a list"


def test_randomly_selected_members_keep_their_scores() -> None:
    command = Command((b"ZRANDMEMBER",), "sorted-set", ())
    terms = terms_of(command, (b"ZRANDMEMBER", b"z", b"9", b"withscores"), 0, sets=False)
    mine, theirs = [b"a", b"1.0000000000000001e+300", b"b", b"2"], [b"b", b"2", b"a", b"1e+300"]
    assert difference(mine, theirs, terms) == ""
    assert difference(mine, [b"b", b"1e+300", b"a", b"2"], terms) == "another text"


@pytest.mark.parametrize(
    ("line", "theirs", "excused"),
    [
        (b"XGROUP CREATE x g 0 ENTRIESREAD 5", [*GROUP, b"entries-read", 5, b"lag", -3], True),
        (b"XGROUP SETID x g 0 entriesread 5", [*GROUP, b"entries-read", 5, b"lag", -3], True),
        (b"XGROUP CREATE x g 0 ENTRIESREAD 5", [b"consumers", 2, b"entries-read", 5], False),
        (b"XGROUP CREATE x g 0", [*GROUP, b"entries-read", 5, b"lag", -3], False),
    ],
)
def test_entries_read_may_be_kept_or_clamped(line, theirs, excused) -> None:
    mine = [*GROUP, b"entries-read", 2, b"lag", 2]
    claimed = claims(line.split())
    assert is_excused((b"XINFO", b"GROUPS", b"x"), [mine], [theirs], claimed=claimed) is excused


def test_every_known_deviation_has_a_reason_and_a_unique_name() -> None:
    assert all(exemption.reason for exemption in DECLARED)
    assert len({exemption.name for exemption in DECLARED}) == len(DECLARED)
