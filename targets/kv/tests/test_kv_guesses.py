"""A failing sample of a store's method is a crash, or a question if the method is only a guess."""

import collections
import collections.abc
import doctest
import math
import time

import pytest

from fuzzfarm.targets.kv.tests.usual_stores import Cache, Plain
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import findings, machines
from fuzzfarm.targets.tests.machine_findings import machine_of, played
from fuzzfarm.targets.toolkit import contracts, remarks
from fuzzfarm.targets.toolkit.oracles import Violation

ABSENT = object()


@pytest.fixture(autouse=True)
def fresh(monkeypatch):
    monkeypatch.setattr(remarks, "_counts", collections.Counter())


def questions():
    return remarks.describe().split(remarks.QUESTION)[1:]


def search(code, declarations="", examples=15):
    machines.run(machine_of("kv", code, declarations)[0], examples, 1)


class Leases(Plain):
    def touch(self, job, timeout=30):
        self.lease = job, timeout


class Counters(Plain):
    def __init__(self):
        super().__init__()
        self.totals = collections.Counter()

    def incr(self, key, amount=1):
        self.totals[key] += amount
        return self.totals[key]


class SilentPop(Plain):
    def pop(self, key):
        self.delete(key)


class LazyDeletions(Plain):
    def delete_many(self, keys):
        map(self.delete, keys)


class LazyWrites(Plain):
    def set_many(self, mapping):
        map(self.set, mapping, mapping.values())


class Queues(Plain):
    def pop(self, queue):
        return [][len(queue)]


class PeeksAtQueues(Plain):
    def peek(self, queue):
        return self.rows.get(f"queue:{queue}")


class ClearsStatistics(Plain):
    def clear(self):
        self.hits = 0


class Deadlines(Cache):
    def get_ttl(self, key):
        return self.rows[key][1] if key in self else None


class Prefixed(Plain):
    def keys(self):
        yield from (f"cache:{key}" for key in self.rows)


class InFolder(SilentPop):
    def __init__(self, folder):
        super().__init__()
        self.folder = folder


class LockTimeout(Plain):
    def set(self, key, value, timeout=None):
        self.lock_timeout = timeout
        super().set(key, value)

    def set_many(self, mapping, timeout=None):
        for key, value in mapping.items():
            self.set(key, value, timeout)


class Entries(Plain):
    def __getitem__(self, key):
        return key, self.rows[key]


GUESSES = [
    (Leases, "touch", "methods.touch=touch", "methods.expire="),
    (Counters, "incr", "methods.incr=incr", "methods.incr="),
    (SilentPop, "pop", "methods.pop=pop", "methods.pop="),
    (LazyDeletions, "delete_many", "methods.delete_many=delete_many", "methods.delete_many="),
    (LazyWrites, "set_many", "methods.set_many=set_many", "methods.set_many="),
    (Queues, "pop", "provides=pop", "lacks=pop"),
    (PeeksAtQueues, "peek", "methods.peek=peek", "methods.peek="),
    (ClearsStatistics, "clear", "methods.clear=clear", "methods.clear="),
    (Deadlines, "get_ttl", "methods.ttl=get_ttl", "methods.ttl="),
    (Prefixed, "keys", "methods.keys=keys", "methods.keys="),
    (InFolder, "pop", "methods.pop=pop", "methods.pop="),
    (LockTimeout, "set", "provides=set-ttl", "lacks=set-ttl"),
    (Entries, "__getitem__", "provides=aliases", "lacks=aliases"),
]


@pytest.mark.parametrize(("code", "method", "_confirming", "denying"), GUESSES)
def test_a_contradicted_guess_is_a_question_until_it_is_answered(
    code, method, _confirming, denying
):
    search(code)
    (question,) = questions()
    call = "store[" if method == "__getitem__" else f"store.{method}("
    assert f">>> {call}" in question or f"({call}" in question
    assert f"{method}(), " not in remarks.describe().partition(remarks.QUESTION)[0]

    remarks._counts.clear()
    search(code, denying)
    assert not questions()


@pytest.mark.integration
@pytest.mark.parametrize(("code", "confirming"), [(row[0], row[2]) for row in GUESSES])
def test_a_confirmed_guess_is_a_crash(code, confirming):
    with pytest.raises((Violation, IndexError)):
        search(code, confirming, examples=500)
    assert not questions()


@pytest.mark.parametrize("code", [Leases, Counters, LazyWrites, InFolder, LockTimeout, Entries])
def test_the_calls_of_a_question_give_their_answers_when_pasted(code, monkeypatch):
    machine_of("kv", code)
    monkeypatch.setattr(time, "sleep", lambda _: None)
    _, *session, _ = questions()[0].splitlines()
    test = doctest.DocTestParser().get_doctest("\n".join(session), {}, "question", None, 0)

    assert doctest.DocTestRunner().run(test) == (0, len(test.examples))


class Awaited:
    def __init__(self):
        self.rows = {}

    async def get(self, key):
        return self.rows.get(key)

    async def set(self, key, value):
        self.rows[key] = value

    async def delete(self, key):
        self.rows.pop(key, None)

    async def touch(self, key, ttl):
        self.lease = key, ttl


def test_a_question_awaits_asynchronous_methods():
    machine_of("kv", Awaited)

    assert '>>> await store.touch("sample", 3)' in questions()[0]
    assert ">>> await asyncio.sleep(5)" in questions()[0]


def test_a_timeout_that_is_no_time_to_live_in_set_is_none_in_a_batch():
    shape = machine_of("kv", LockTimeout)[1].shape

    assert not any(map(shape.takes_ttl, shape.methods))


def test_a_contradicted_guess_is_no_trait():
    machine_of("kv", Leases)

    assert "expire" not in contracts.learned().provides


class RaisingIn(Plain):
    def __contains__(self, key):
        return self.rows[key] is not None


class RejectingIn(Plain):
    def __contains__(self, key):
        if key not in self.rows:
            raise KeyError(key)
        return True


class DeletesNothing(Plain):
    def __delitem__(self, key):
        self.rows.get(key)


class IteratesOverNothing(Plain):
    def __iter__(self):
        return iter(())


class MappingWithSilentPop(collections.UserDict):
    def pop(self, key):
        self.data.pop(key, None)


class Misspelled(Plain):
    def flush(self):
        self.rowz.clear()


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "error"),
    [
        (RaisingIn, KeyError),
        (RejectingIn, KeyError),
        (DeletesNothing, Violation),
        (IteratesOverNothing, Violation),
        (MappingWithSilentPop, Violation),
        (Misspelled, AttributeError),
    ],
)
def test_a_broken_operator_or_an_accident_is_a_crash_without_a_declaration(code, error):
    with pytest.raises(error):
        search(code, examples=500)
    assert not questions()


def test_a_method_that_has_only_raised_is_no_trait():
    machine_of("kv", Misspelled)

    assert "clear" not in contracts.learned().provides


class WithoutIteration(Plain):
    def keys(self):
        raise NotImplementedError


def test_only_a_method_that_exists_is_left_out_as_unsupported():
    machine_of("kv", WithoutIteration)

    assert remarks.describe() == "not tested, because the subject does not support: keys()"


class Marked(Plain):
    deletes_empty = True

    def get(self, key):
        return self.rows.get(key, ABSENT)

    def delete(self, key):
        if self.deletes_empty or self.rows.get(key):
            super().delete(key)


def test_a_marker_for_a_missing_key_counts_as_no_value(monkeypatch, request):
    search(Marked)
    monkeypatch.setattr(Marked, "deletes_empty", False)
    steps = [("set", "a", "", None), ("delete", "a"), ("get", "a")]
    source = findings.source_of(played("kv", Marked, "", steps))

    assert not findings.passes(source, request), source
    monkeypatch.setattr(Marked, "deletes_empty", True)
    assert findings.passes(source, request), source


def test_a_marker_is_a_crash_in_a_store_that_has_returned_none():
    with pytest.raises(Violation):
        search(Marked, "shape=set(str, bytes), get, delete")


class EmptyForMissing(Plain):
    def get(self, key):
        return self.rows.get(key, b"")


class RemovesJobs:
    __init__, get, set = Plain.__init__, Plain.get, Plain.set

    def remove(self, job):
        self.removed = job


@pytest.mark.parametrize(
    ("code", "message"),
    [
        (EmptyForMissing, r"(?s)return None for a missing key\?.*b''.*set shape ="),
        (RemovesJobs, r'(?s)remove\("sample"\).*set methods.delete = "remove"'),
    ],
)
def test_a_doubt_about_a_required_operation_ends_the_run_with_the_question(code, message):
    with pytest.raises(FarmError, match=message):
        machine_of("kv", code)


class SizeInBytes(Plain):
    def count(self):
        return 4096 * (1 + math.ceil(len(self.rows) / 100))


class SizeWithData(Plain):
    def __init__(self):
        self.rows = {"precious": b"data"}

    def size(self):
        return len(self.rows)


@pytest.mark.parametrize(("code", "is_private"), [(SizeInBytes, True), (SizeWithData, False)])
def test_only_a_number_that_counts_keys_shows_that_a_new_store_has_data(code, is_private):
    assert machine_of("kv", code)[1].is_private is is_private
