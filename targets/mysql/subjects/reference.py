"""The adapter of the reference client."""

from __future__ import annotations

import functools
from collections.abc import Iterable

from fuzzfarm.targets.mysql.checks import expected_class
from fuzzfarm.targets.mysql.checks.expected_answers import expect
from fuzzfarm.targets.mysql.interface import Features, Implementation, Parts
from fuzzfarm.targets.mysql.reference import text_client
from fuzzfarm.targets.toolkit.results import Reading


def reference() -> Implementation:
    """Return the adapter for fuzzfarm's reference client."""
    from fuzzfarm.targets.mysql.reference import contract, packets
    from fuzzfarm.targets.mysql.reference.classify import classify_mysql_query
    from fuzzfarm.targets.mysql.reference.client import RULES, converse

    def read_packets(chunks: Iterable[bytes]) -> Reading:
        reader = packets.PacketReader()
        return Reading(tuple(packet for chunk in chunks for packet in reader.feed(chunk)))

    parts = Parts(
        read_packets,
        has_numbers=True,
        statement_id=packets.parse_stmt_id,
        label=lambda text: classify_mysql_query(text.encode()),
        read_label="read",
        features=Features(
            max_payload_bytes=1 << 30,
            joins=True,
            empty_packets=True,
            reads=("clauses", "subqueries", "union", "show", "describe", "desc", "explain"),
            non_reads=("for-update", "for-share", "transactions", "set", "empty", "unknown"),
            ignores=("case", "whitespace", "names"),
            sees_through=("case",),
            distinguishes=("begin", "start", "commit", "rollback"),
        ),
    )
    return Implementation(
        name="reference",
        connect=text_client.connect,
        converse=converse,
        expect=functools.partial(expect, rules=RULES),
        modules=("fuzzfarm.targets.mysql.reference",),
        classify=classify_mysql_query,
        expected_class=expected_class.by_contract,
        parts=parts,
        require_own=contract.require,
        sends_only_named_files=True,
    )
