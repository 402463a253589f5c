"""The stored features of a corpus, and the replays that they spare or put in order."""

import hashlib
import itertools
import types
import zlib

import pytest

from fuzzfarm.harness.workers.corpus import corpus_backlog
from fuzzfarm.harness.workers.corpus.corpus_backlog import SPOT_CHECKS, Backlog
from fuzzfarm.harness.workers.corpus.corpus_features import MOST_VALUES, CorpusFeatures
from fuzzfarm.harness.workers.instrumentation import feature_keys, variants
from fuzzfarm.harness.workers.protocol import feature_files
from fuzzfarm.harness.workers.protocol.corpus_index import NEEDED, CorpusIndex
from fuzzfarm.harness.workers.protocol.spec import Spec

INPUTS = 100


class Corpus:
    """Inputs with one branch each, in the module `even` or `odd`. A replay takes one second."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.time_s, self.keys = folder, 0.0, {}
        self.modules = {}
        monkeypatch.setattr(variants, "sources", self.modules)
        monkeypatch.setattr(feature_keys, "_locations", {})
        monkeypatch.setattr(corpus_backlog.stopwatch, "elapsed_s", lambda: self.time_s)
        numbers = itertools.count()
        for first, module in enumerate(("even", "odd")):
            function = types.SimpleNamespace(key=feature_keys.function_id(module, ()))
            self.modules[module] = types.SimpleNamespace(digest=1, functions=[function])
            reserve = feature_keys.recording(function.key, numbers.__next__)
            for value in range(first, INPUTS, 2):
                self.keys[value] = {feature_keys.key_of(reserve(), 1): 0}
                name = hashlib.sha256(bytes([value])).hexdigest()
                (folder / name).write_bytes(bytes([value]))
                CorpusIndex(folder / "index").write({name: NEEDED})

    def night(self, code, seconds):
        """Return the inputs that a worker replays in so many seconds."""
        paths = {name: str(self.folder / name) for name in ("index", "features")}
        spec = Spec(*"jpcsf", store=str(self.folder), measure=True, code=code, **paths)
        self.time_s, replayed = 0.0, []
        self.backlog = backlog = Backlog(spec, types.SimpleNamespace(send=lambda _: None), 9)
        self.parents = backlog.parents()
        while self.time_s < seconds:
            for item in backlog.portion():
                self.time_s += 1
                replayed += item.data
                backlog.judge_by_features(item, 1, self.keys[item.data[0]])
            self.time_s += 5
        backlog.save()
        return replayed


@pytest.fixture
def corpus(tmp_path, monkeypatch):
    made = Corpus(tmp_path, monkeypatch)
    assert len(made.night("first", 11 * INPUTS)) == INPUTS
    return made


def test_unchanged_code_gets_all_parents_and_other_spot_checks_each_night(corpus):
    first, second = corpus.night("first", 500), corpus.night("first", 500)
    assert len(corpus.parents) == INPUTS
    assert len(first) == len(second) == SPOT_CHECKS
    assert set(first).isdisjoint(second)
    assert not corpus.backlog.is_loading


def test_replays_start_with_a_changed_file_and_continue_within_their_share(corpus):
    corpus.modules["odd"].digest = 2
    nights = [corpus.night("second", 200) for _ in range(5)]
    assert [*map(len, nights)] == [20] * 5
    replayed = [*itertools.chain(*nights)]
    assert sorted(replayed[:50]) == [*range(1, INPUTS, 2)]
    assert sorted(replayed) == [*range(INPUTS)]


def test_a_daily_change_does_not_restart_the_replays(corpus):
    nights = [corpus.night(f"commit {number}", 200) for number in range(5)]
    assert sorted(itertools.chain(*nights)) == [*range(INPUTS)]


def test_the_branches_of_a_changed_function_are_forgotten(corpus):
    corpus.modules["odd"] = types.SimpleNamespace(digest=2, functions=[])
    corpus.night("second", 0)
    assert len(corpus.backlog.features.tests[0].unseen_branches) == INPUTS / 2


def test_failed_spot_checks_have_everything_measured_again(corpus):
    corpus.keys = {value: {feature_keys.key_of(-1, 1): 0} for value in corpus.keys}
    assert len(corpus.night("first", 11 * INPUTS)) == INPUTS
    assert not corpus.backlog.features.tests[0].unseen_branches


def test_an_input_is_redundant_only_while_a_current_one_replaces_it(tmp_path):
    features = CorpusFeatures(tmp_path / "file", "code", ())
    features.record("large", 9, {1: 0})
    features.record("small", 1, {1: 0})
    features.save()
    assert CorpusFeatures(tmp_path / "file", "code", {"large", "small"}).is_redundant("large")
    assert not CorpusFeatures(tmp_path / "file", "code", {"large"}).is_redundant("large")
    changed = CorpusFeatures(tmp_path / "file", "other", {"large", "small"})
    assert changed.record("large", 9, {1: 0})
    assert not changed.is_redundant("small")


def test_ever_new_values_cannot_fill_the_corpus(tmp_path):
    features = CorpusFeatures(tmp_path / "file", "code", ())
    features.record("all", 1, dict.fromkeys(map(feature_keys.key_of_value, range(MOST_VALUES)), 0))
    assert not features.tests[0].is_improved_by({feature_keys.key_of_value("more"): 0}, 1)
    assert features.tests[0].is_improved_by({1: 0}, 1)


@pytest.mark.parametrize("text", [b"", b"[]", b'{"format": 1}', b'{"format": 2}', b"[" * 99_999])
def test_a_damaged_file_is_empty(text):
    for data in (text, zlib.compress(text)):
        assert feature_files.decode(data) == feature_files.FeatureFile()
