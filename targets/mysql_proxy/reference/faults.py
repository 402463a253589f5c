"""The bugs that can be injected into the reference proxy, with the real bugs that they imitate."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import faults_of

FAULTS: Final = faults_of(
    session={
        "timestamp-leaks": "the next client has the timestamp that one has set (ProxySQL 2033)",
        "autocommit-unseen": "without autocommit a first read goes to a replica (ProxySQL 1716)",
        "snapshot-torn": "a transaction reads from a replica until it writes (ProxySQL 3614)",
        "cached-unpinned": "a statement that was prepared before does not pin (ProxySQL 3970)",
        "prepared-insert-id": "a prepared LAST_INSERT_ID() is another one's (ProxySQL 4621)",
        "reset-status": "after a reset or a change of user, autocommit is told as off (ProxySQL)",
        "stale-columns": "a statement keeps its columns after ALTER TABLE (ProxySQL 965)",
        "commit-stays": "after COMMIT, reads stay on the primary (ProxySQL 889)",
        "history-forgets": "many settings push a prepared statement out (MaxScale MXS-5302)",
        "statements-merged": "a text that is prepared twice is one statement (MaxScale MXS-5125)",
        "closed-on-one": "a statement is closed on one server only (MaxScale MXS-4969)",
        "reset-keeps-data": "the reset of a statement leaves its long data (MaxScale MXS-4969)",
        "several-replayed": "statements behind a SET are replayed with it (MaxScale MXS-5190)",
        "names-hide-autocommit": "autocommit behind SET NAMES is misread (MaxScale MXS-5256)",
        "block-is-begin": "BEGIN NOT ATOMIC counts as a transaction (MaxScale MXS-4614)",
        "replica-keeps-settings": "a replica keeps earlier settings (MySQL Router 36674083)",
        "replica-keeps-schema": "a replica keeps the earlier schema (MySQL Router 36663727)",
        "comment-refused": "an empty statement or a comment is refused (MySQL Router 37391353)",
        "prepare-begins": "without autocommit, PREPARE opens a transaction (Vitess 20537)",
        "bad-value-kept": "a value that SET refused is kept, and fails later (Vitess 21150)",
        "isolation-once": "an isolation level stays with one connection (Vitess 19318)",
        "never-reset": "a connection that a client leaves is not reset",
        "savepoint-ends": "ROLLBACK TO ends the transaction for the proxy",
        "commit-not-sticky": "the sticky window begins with the write instead of its commit",
        "types-forgotten": "the types of parameters are told to one connection only",
        "ends-at-first-result": "of several results only the first is handed on",
    },
    stream={
        "ends-at-columns": "a reply is taken to end behind its columns",
        "large-row-ends": "a row of 16 MiB is taken for the end of the rows",
        "surplus-recycled": "a connection on which the server said too much is used again",
        "half-read-recycled": "a connection is used again after its client left within a reply",
        "dead-recycled": "a connection that the server closed is used again",
        "permit-lost": "the pool shrinks with each connection that is closed",
        "pool-overshoots": "the pool opens one connection more than it may",
    },
    classify={"first-statement-decides": "a read with a write behind it counts as a read"},
    counts={"cap-overshoots": "one digest more than the limit gets an entry"},
    statistics={"first-counts-lost": "threads that meet at a new digest lose counts"},
)
