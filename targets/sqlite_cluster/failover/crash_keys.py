"""Gives the failures of the shared scenarios the crash keys of this suite."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.cluster.promises.replicas import DIVERGED
from fuzzfarm.targets.frontends.cluster.suite import elections, replicas
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure

_MISSING_ROW: Final = "a row that counts is missing on a node"
KEYS: Final = {
    elections.DISCOVERED.failure: "nodes do not see one another",
    elections.TAKEN_OVER.failure: "nobody takes over from a primary",
    elections.STEPPED_DOWN.failure: "a primary goes on without most of the others",
    elections.MINORITY_ELECTS: "a minority elects a primary",
    replicas.ONE_LEADER.failure: "there is not one primary",
    replicas.WRITTEN.failure: "nobody takes a row",
    replicas.KEPT.failure: _MISSING_ROW,
    replicas.SPREAD.failure: _MISSING_ROW,
    replicas.UNREADABLE: _MISSING_ROW,
    DIVERGED: DIVERGED,
}
"""The key for each shared failure, without `failover: `. Stored crash IDs depend on them."""


@contextlib.contextmanager
def translated() -> Iterator[None]:
    """Raise a shared scenario's violation again with this suite's key."""
    try:
        yield
    except ServerFailure as death:
        text, key = "failover: a node exits unexpectedly", "failover: a node dies"
        raise Violation(text, death.summary, key=key) from None
    except Violation as error:
        if error.oracle not in KEYS:
            raise
        key = f"failover: {KEYS[error.oracle]}"
        raise Violation(f"failover: {error.summary}", error.detail, key=key) from None
