"""The bugs that can be injected into the reference proxy, with the real bugs that they imitate."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import faults_of

FAULTS: Final = faults_of(
    session={
        "timestamp-leaks": "a timestamp setting leaks to the next client (ProxySQL 2033)",
        "autocommit-unseen": "without autocommit, the first read goes to a replica (ProxySQL 1716)",
        "snapshot-torn": "a transaction reads from a replica until it writes (ProxySQL 3614)",
        "cached-unpinned": "a cached prepared statement does not pin the session (ProxySQL 3970)",
        "prepared-insert-id": "a prepared LAST_INSERT_ID() returns a wrong ID (ProxySQL 4621)",
        "reset-status": "a reset or user change reports autocommit as off (ProxySQL)",
        "stale-columns": "a statement keeps its old columns after ALTER TABLE (ProxySQL 965)",
        "commit-stays": "after COMMIT, reads stay on the primary (ProxySQL 889)",
        "history-forgets": "many settings evict a prepared statement (MaxScale MXS-5302)",
        "statements-merged": "two statements with the same text are merged (MaxScale MXS-5125)",
        "closed-on-one": "a statement is closed on one server only (MaxScale MXS-4969)",
        "reset-keeps-data": "resetting a statement keeps its long data (MaxScale MXS-4969)",
        "several-replayed": "statements after a SET are replayed with it (MaxScale MXS-5190)",
        "names-hide-autocommit": "autocommit after SET NAMES is misread (MaxScale MXS-5256)",
        "block-is-begin": "BEGIN NOT ATOMIC counts as a transaction (MaxScale MXS-4614)",
        "replica-keeps-settings": "a replica keeps earlier settings (MySQL Router 36674083)",
        "replica-keeps-schema": "a replica keeps the earlier schema (MySQL Router 36663727)",
        "comment-refused": "an empty statement or a comment is rejected (MySQL Router 37391353)",
        "prepare-begins": "without autocommit, PREPARE opens a transaction (Vitess 20537)",
        "bad-value-kept": "a value that SET rejected is kept and fails later (Vitess 21150)",
        "isolation-once": "an isolation level is set on one connection only (Vitess 19318)",
        "never-reset": "a connection is not reset after its client disconnects",
        "savepoint-ends": "the proxy treats ROLLBACK TO as the end of the transaction",
        "commit-not-sticky": "the sticky window begins with the write instead of its commit",
        "types-forgotten": "parameter types are sent to one connection only",
        "ends-at-first-result": "only the first of several results is forwarded",
    },
    stream={
        "ends-at-columns": "a reply is treated as complete after its columns",
        "large-row-ends": "a row of 16 MiB is mistaken for the end of the rows",
        "surplus-recycled": "a connection with extra bytes from the server is reused",
        "half-read-recycled": "a connection is reused after its client disconnected mid-reply",
        "dead-recycled": "a connection that the server closed is reused",
        "permit-lost": "the pool shrinks with each connection that is closed",
        "pool-overshoots": "the pool opens one connection more than its limit",
    },
    statistics={
        "cap-overshoots": "one digest more than the limit gets an entry",
        "first-counts-lost": "threads that race on a new digest lose counts",
    },
)
