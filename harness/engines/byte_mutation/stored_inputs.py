"""Translates between the counters of this process and the features of the stored inputs."""

from __future__ import annotations

import hashlib
import math

from fuzzfarm.harness.workers.corpus.corpus_features import CorpusFeatures
from fuzzfarm.harness.workers.instrumentation import feature_keys
from fuzzfarm.harness.workers.instrumentation.coverage import Counters
from fuzzfarm.targets.toolkit.servers.coverage.features import edges_of


class StoredInputs:
    """The coverage that the corpus of a byte check is known to have."""

    def __init__(self, features: CorpusFeatures, counters: Counters) -> None:
        self.features = features
        self._counters = counters
        self.coverage = features.tests[0]
        self._locations: list[int] = []
        """The key of each counter, without a kind."""

    def keyed(self, features: int) -> dict[int, float]:
        """Return the keys for a bit set of features."""
        buckets = features.to_bytes((features.bit_length() + 7) // 8, "little")
        for index in range(len(self._locations), len(buckets)):
            self._locations.append(feature_keys.key_of(self._counters.number_at(index), 0))
        locations = self._locations
        return {locations[at] | buckets[at].bit_length(): 0 for at in edges_of(buckets, 0)}

    def see(self, features: int, *, has_counts: bool) -> bool:
        """Record features that are new to this process. Return whether the corpus has them all."""
        keys = self.keyed(features)
        if has_counts:
            are_stored = not self.coverage.is_improved_by(keys, math.inf)
        else:
            are_stored = feature_keys.branches_in(keys) <= self.coverage.unseen_branches
        self.coverage.see(keys)
        return are_stored

    def record(self, data: bytes, features: int) -> None:
        """Record all features of an input that the search has written."""
        self.features.record(hashlib.sha256(data).hexdigest(), len(data), self.keyed(features))

    def is_redundant(self, data: bytes) -> bool:
        """Return whether other inputs have all the features of this one."""
        return self.features.is_redundant(hashlib.sha256(data).hexdigest())
