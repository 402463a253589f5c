"""The bugs that can be injected into the reference node, by name."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS: Final[Mapping[str, Fault]] = MappingProxyType(
    {
        # Leadership
        "leads-a-minority": Fault("a primary that is cut off from most others goes on"),
        "needs-no-votes": Fault("who sees no primary becomes one, without asking"),
        "counts-whom-it-sees": Fault("a node that has not met the others yet elects itself"),
        "stands-without-asking": Fault("a node that was cut off displaces a healthy primary"),
        "takes-its-role-back": Fault("a primary that was away leads again, beside the new one"),
        "stops-too-late": Fault("an old primary enters the epoch of the new one, and still leads"),
        "obeys-old-primaries": Fault("a replica takes entries of a primary that was replaced"),
        # Voting
        "votes-twice": Fault("a node votes for all who ask it in one epoch"),
        "forgets-its-epoch": Fault("a node that was restarted votes in an epoch that is over"),
        "votes-for-anybody": Fault("a node votes for one that lacks rows which it has itself"),
        "votes-without-rows": Fault("a node votes at once though it has lost its disk"),
        "joins-too-early": Fault(
            "a node that has lost its disk votes before it has all rows again"
        ),
        # Replication and commits
        "acknowledges-early": Fault("a write counts before most others have it"),
        "answers-before-it-writes": Fault("a node says that it has a row before its disk does"),
        "counts-earlier-epochs": Fault("a row counts that a primary to come may still replace"),
        "keeps-lost-rows": Fault("an old primary keeps rows in whose place there are others now"),
        "leaves-gaps": Fault("a replica takes entries though it lacks those before them"),
        "replicas-take-writes": Fault("a replica takes writes, which go nowhere"),
    }
)
