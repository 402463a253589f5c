"""Keeps the coverage of the stored inputs from one run to the next, as Centipede does.

Each feature has an *owner*: the stored input that comes nearest to it, and is smallest. A worker
can then tell what is new, and which inputs are redundant, without running the corpus first.
"""

from __future__ import annotations

import collections
import contextlib
import pathlib
import sys
import zlib
from collections.abc import Collection, Iterable, Mapping
from time import CLOCK_REALTIME, clock_gettime
from typing import Final

from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.harness.workers.instrumentation import feature_keys, variants
from fuzzfarm.harness.workers.instrumentation.feature_keys import branches_in
from fuzzfarm.harness.workers.protocol import feature_files
from fuzzfarm.harness.workers.protocol.feature_files import FeatureFile, MeasuredInput, Staleness
from fuzzfarm.targets.support.unpatched import unpatched

MUCH_SMALLER: Final = 0.6
"""The size, relative to that of an owner, at which a find is worth storing in its place."""
MOST_VALUES: Final = 2000
"""The limit on a test's owned events and states, which could otherwise differ in every run."""
FEWEST_MISSES: Final = 4
"""The number of replays without their stored branches from which the measurements are doubted."""


class StoredCoverage:
    """The features of the stored inputs of one test."""

    def __init__(self) -> None:
        self.owners: dict[int, MeasuredInput] = {}
        self.unseen: set[int] = set()
        """The features of earlier runs that no execution of this process has had."""
        self.unseen_branches: set[int] = set()
        self._values = 0

    def restore(self, measured: MeasuredInput) -> None:
        """Add an input that an earlier run has measured."""
        for key in measured.features.keys() & self.owners.keys():
            del measured.features[key]
        self.owners.update(dict.fromkeys(measured.features, measured))
        self.unseen.update(measured.features)
        self.unseen_branches.update(branches_in(measured.features))
        self._values += sum(map(feature_keys.is_value, measured.features))

    def see(self, keys: Collection[int]) -> None:
        """Record that an execution of this process has had these features."""
        if self.unseen:
            self.unseen.difference_update(keys)
            self.unseen_branches.difference_update(branches_in(keys))

    def is_improved_by(self, features: Mapping[int, float], size: float) -> bool:
        """Return whether a find has a new feature, is nearer to a goal, or is much smaller."""
        for key, distance in features.items():
            owner = self.owners.get(key)
            if owner is None:
                if self._has_room_for(key):
                    return True
            elif (distance, size) < (owner.features[key], MUCH_SMALLER * owner.size):
                return True
        return False

    def claim(self, measured: MeasuredInput, features: Mapping[int, float]) -> None:
        """Make an input the owner of each of its features for which it is the best."""
        # With the name in the order, two machines never drop each other's choice.
        size = measured.size
        name = measured.name
        for key, distance in features.items():
            owner = self.owners.get(key)
            if owner is None:
                if self._has_room_for(key):
                    if feature_keys.is_value(key):
                        self._values += 1
                    measured.features[key] = distance
                    self.owners[key] = measured
                continue
            is_better = (distance, size, name) < (owner.features[key], owner.size, owner.name)
            if is_better or owner.staleness:  # a stale owner may no longer have the feature
                measured.features[key] = distance
                self.owners[key] = measured
                del owner.features[key]

    def release(self, measured: MeasuredInput) -> None:
        """Take all features away from an input."""
        features = measured.features
        measured.features = {}
        for key in features:
            del self.owners[key]
        self._values -= sum(map(feature_keys.is_value, features))
        self.see(features)  # nothing shows any longer that the unseen ones can be reached

    def _has_room_for(self, key: int) -> bool:
        return self._values < MOST_VALUES or not feature_keys.is_value(key)


class CorpusFeatures:
    """The measurements in the file at `path`, for the inputs named in `needed`."""

    def __init__(self, path: pathlib.Path, code: str, needed: Collection[str]) -> None:
        self._path = path
        stored = feature_files.decode(feature_files.content_of(path))
        if stored.python != sys.implementation.cache_tag:
            stored = FeatureFile(code=code, python=sys.implementation.cache_tag)
        mark_changes(stored, code)
        self._file = stored
        self.inputs = {each.name: each for each in stored.inputs if each.name in needed}
        self.tests = collections.defaultdict[int, StoredCoverage](StoredCoverage)
        self.generation = 1 + max((each.generation for each in stored.inputs), default=0)
        has_lost_owner = any(each.features and each.name not in needed for each in stored.inputs)
        for measured in self.inputs.values():
            self.tests[measured.test].restore(measured)
            if has_lost_owner and not measured.features:  # it may have the features of the lost one
                measured.staleness = max(measured.staleness, Staleness.OTHER_CHANGE)
        self.is_refuted = False
        """Whether replays have shown that the measurements of earlier runs no longer hold."""
        self._replays = self._misses = 0

    def is_stale(self, name: str) -> bool:
        """Return whether an input has not been measured on the present code."""
        return name not in self.inputs or bool(self.inputs[name].staleness)

    def in_replay_order(self, names: Iterable[str]) -> list[str]:
        """Sort inputs by their nearness to a change, and then by how long they have waited."""

        def order(name: str) -> tuple[int, int, int]:
            if (measured := self.inputs.get(name)) is None:
                return -Staleness.OTHER_CHANGE, 0, 0
            return -measured.staleness, measured.generation, measured.size

        return sorted(names, key=order)

    def record(self, name: str, size: int, features: Mapping[int, float], test: int = 0) -> bool:
        """Record all features of a passing input, and return whether the corpus needs it."""
        self.tests[test].see(features)
        self.forget(name)
        modules = frozenset(map(feature_keys.module_of, features)) - {feature_keys.FOREIGN}
        measured = MeasuredInput(name, test, size, {}, modules, self.generation)
        self.tests[test].claim(measured, features)
        self.inputs[name] = measured
        return bool(measured.features)

    def record_replay(self, name: str, size: int) -> None:
        """Record that a needed input has run, for an engine whose features have no keys."""
        key = feature_keys.key_of_value(name)
        self.record(name, size, {key: 0}, test=key)

    def check(self, name: str, keys: Collection[int]) -> None:
        """Compare a replay with its measurement, and discard them all if most are wrong."""
        measured = self.inputs.get(name)
        expected = branches_in(measured.features) if measured else set()
        if self.is_refuted or not expected:
            return
        self._replays += 1
        if expected.isdisjoint(branches_in(keys)):
            self._misses += 1
        if self._misses >= FEWEST_MISSES and 2 * self._misses > self._replays:
            self.is_refuted = True
            for earlier in self.inputs.values():
                if earlier.generation < self.generation:
                    earlier.staleness = max(earlier.staleness, Staleness.OTHER_CHANGE)
                    self.tests[earlier.test].release(earlier)

    def forget(self, name: str) -> None:
        """Remove the measurement of an input, if it has one."""
        if (measured := self.inputs.pop(name, None)) is not None:
            self.tests[measured.test].release(measured)

    def is_redundant(self, name: str) -> bool:
        """Return whether other inputs have all the features of this one on the present code."""
        return not self.is_stale(name) and not self.inputs[name].features

    @unpatched
    def save(self) -> None:
        """Write the file. An error is ignored, because the next run can measure the inputs."""
        file = self._file
        file.time_s = max(clock_gettime(CLOCK_REALTIME), file.time_s + 0.001)
        file.files |= loaded_files()
        file.inputs = [*self.inputs.values()]
        with contextlib.suppress(OSError, MemoryError):
            write_atomic(self._path, feature_files.encode(file), durable=False)


def loaded_files() -> dict[str, int]:
    """Return a digest of the source of each module of the subject that has been imported."""
    return {name: module.digest for name, module in [*variants.sources.items()]}


def mark_changes(stored: FeatureFile, code: str) -> None:
    """Set the staleness of the inputs, and remove the features of functions that have changed.

    Any change makes every input stale, because a constant or a dependency can affect them all.
    """
    current = {name: _digest_of(name, before) for name, before in stored.files.items()}
    names = [name for name in current if current[name] != stored.files[name]]
    if stored.code == code and not names:
        return
    stored.files = current
    stored.code = code
    changed = {*map(feature_keys.module_id, names), feature_keys.FOREIGN}
    modules = (variants.sources[name] for name in names if name in variants.sources)
    surviving = {function.key for module in modules for function in module.functions}

    def is_gone(key: int) -> bool:
        if feature_keys.is_value(key) or feature_keys.module_of(key) not in changed:
            return False
        return feature_keys.function_of(key) not in surviving

    for measured in stored.inputs:
        gone = [*filter(is_gone, measured.features)]
        for key in gone:
            del measured.features[key]
        if any(feature_keys.module_of(key) != feature_keys.FOREIGN for key in gone):
            staleness = Staleness.COVERS_CHANGED_FUNCTION
        elif measured.modules & changed:
            staleness = Staleness.RUNS_CHANGED_FILE
        else:
            staleness = Staleness.OTHER_CHANGE
        measured.staleness = max(measured.staleness, staleness)


def _digest_of(module: str, default: int) -> int:
    """Return the digest of a module's source, without importing one that the subject has not."""
    if module in variants.sources:
        return variants.sources[module].digest
    top, *inner = module.split(".")
    candidates = [pathlib.Path(folder, top, *inner) for folder in sys.path]
    if top in variants.sources:
        candidates = [pathlib.Path(variants.sources[top].path).parent.joinpath(*inner)]
    for candidate in candidates:
        for file in (candidate / "__init__.py", pathlib.Path(f"{candidate}.py")):
            with contextlib.suppress(OSError, ValueError):
                return zlib.crc32(file.read_bytes())
    return default
