"""The adapter of the reference."""

from __future__ import annotations

from collections.abc import Iterable

from fuzzfarm.targets.mysql.interface import Features, Parts
from fuzzfarm.targets.toolkit.results import Reading


def reference() -> Parts:
    """Return fuzzfarm's packet reader, statement-ID parser and classifier."""
    from fuzzfarm.targets.mysql.reference import packets
    from fuzzfarm.targets.mysql.reference.classify import classify_mysql_query

    def read_packets(chunks: Iterable[bytes]) -> Reading:
        reader = packets.PacketReader()
        return Reading(tuple(packet for chunk in chunks for packet in reader.feed(chunk)))

    return Parts(
        read_packets,
        has_numbers=True,
        statement_id=packets.parse_stmt_id,
        label=lambda text: classify_mysql_query(text.encode()),
        read_label="read",
        features=Features(
            max_payload_bytes=1 << 30,
            joins=True,
            empty_packets=True,
            bounded_memory=True,
            reads=("clauses", "subqueries", "union", "show", "describe", "desc", "explain"),
            non_reads=("for-update", "for-share", "transactions", "set", "empty", "unknown"),
            ignores=("case", "whitespace", "names"),
            sees_through=("case",),
            distinguishes=("begin", "start", "commit", "rollback"),
        ),
    )
