"""One Hypothesis test for each module of the set `report`."""

import ipaddress
import itertools
import struct

from hypothesis import given
from hypothesis import strategies as st
from hypothesis.stateful import (
    Bundle,
    RuleBasedStateMachine,
    consumes,
    initialize,
    invariant,
    precondition,
    rule,
)

from fuzzfarm.reports.bench.suites.sets.report import (
    addresses,
    algebra,
    breaker,
    bytecode,
    compression,
    firmware,
    hashing,
    heap,
    locks,
    proxy,
    reassembly,
    search,
)


class HeapMachine(RuleBasedStateMachine):
    entries: Bundle[heap.Entry] = Bundle("entries")

    def __init__(self) -> None:
        super().__init__()
        self.heap = heap.Heap()
        self.model: set[heap.Entry] = set()

    @rule(target=entries, priority=st.integers())
    def push(self, priority: int) -> heap.Entry:
        entry = self.heap.push(priority)
        self.model.add(entry)
        return entry

    @precondition(lambda self: self.model)
    @rule()
    def pop(self) -> None:
        assert self.heap.pop() == min(self.model)
        self.model.remove(min(self.model))

    @rule(entry=consumes(entries))
    def cancel(self, entry: heap.Entry) -> None:
        self.heap.cancel(entry)
        self.model.discard(entry)

    @invariant()
    def is_ordered(self) -> None:
        for at, entry in enumerate(self.heap.entries[1:]):
            assert self.heap.entries[at // heap.ARITY] < entry


class HashingMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.keys = hashing.HashSet()
        self.model: set[int] = set()

    @rule(key=st.integers())
    def add(self, key: int) -> None:
        self.keys.add(key)
        self.model.add(key)

    @rule(key=st.integers())
    def discard(self, key: int) -> None:
        self.keys.discard(key)
        self.model.discard(key)

    @rule(key=st.integers())
    def look_up(self, key: int) -> None:
        assert (key in self.keys) == (key in self.model)

    @invariant()
    def has_the_same_size(self) -> None:
        assert self.keys.size == len(self.model)


class FirmwareMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.device = firmware.Device()

    @rule(command=st.sampled_from(["unlock", "erase", "verify", "revert"]))
    def send(self, command: str) -> None:
        self.device.handle(command)

    @rule(page=st.binary())
    def write(self, page: bytes) -> None:
        self.device.handle("write", page)

    @rule()
    def reboot(self) -> None:
        self.device.handle("reboot")

    @invariant()
    def runs_a_whole_image(self) -> None:
        assert len(self.device.running) == firmware.PAGES


class ReassemblyMachine(RuleBasedStateMachine):
    @initialize(done=st.integers(0, 20_000))
    def resume(self, done: int) -> None:
        self.download, self.parts = reassembly.Download(done), [range(done)]

    @rule(start=st.integers(0, 20_000), size=st.integers(1, 1460))
    def receive(self, start: int, size: int) -> None:
        self.download.receive(start, start + size)
        self.parts.append(range(start, start + size))

    @rule()
    def reconnect(self) -> None:
        done = self.download.reconnect()
        self.parts = [part for part in self.parts if part.start <= done]

    @rule(offset=st.integers(0, 20_000))
    def look_up(self, offset: int) -> None:
        assert self.download.has(offset) == any(offset in part for part in self.parts)

    @invariant()
    def has_separate_ranges(self) -> None:
        assert all(one[1] < other[0] for one, other in itertools.pairwise(self.download.ranges))


class BreakerMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.breaker, self.streak = breaker.Breaker(), 0

    @precondition(lambda self: self.breaker.state != "open")
    @rule()
    def succeed(self) -> None:
        self.breaker.succeed()
        self.streak = 0

    @precondition(lambda self: self.breaker.state != "open")
    @rule()
    def fail(self) -> None:
        self.streak += 1
        must_open = self.breaker.state == "probing" or self.streak >= breaker.FAILURES
        self.breaker.fail()
        assert (self.breaker.state == "open") == must_open

    @rule(seconds=st.integers(1, 60))
    def wait(self, seconds: int) -> None:
        self.breaker.wait(seconds)


class LocksMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.locks = locks.Locks()

    @rule(data=st.data(), row=st.integers(0, 15))
    def acquire(self, data: st.DataObject, row: int) -> None:
        running = [number for number in range(10) if number not in self.locks.waiting]
        self.locks.acquire(data.draw(st.sampled_from(running)), row)

    @rule(transaction=st.integers(0, 9))
    def release(self, transaction: int) -> None:
        self.locks.release(transaction)
        assert transaction not in self.locks.owners.values()

    @invariant()
    def has_no_deadlock(self) -> None:
        blocked = self.locks.waiting
        while blocked:
            left = {who: row for who, row in blocked.items() if self.locks.owners[row] in blocked}
            assert left != blocked
            blocked = left


TestHeap = HeapMachine.TestCase
TestHashing = HashingMachine.TestCase
TestFirmware = FirmwareMachine.TestCase
TestReassembly = ReassemblyMachine.TestCase
TestBreaker = BreakerMachine.TestCase
TestLocks = LocksMachine.TestCase

EXPRESSIONS = st.recursive(
    st.integers(-9, 9) | st.sampled_from("xy"),
    lambda inner: st.tuples(st.sampled_from("+-*"), inner, inner),
    max_leaves=20,
)


@st.composite
def texts_with_patterns(draw: st.DrawFn) -> tuple[str, str]:
    text = draw(st.text("ACGT", min_size=1))
    start = draw(st.integers(0, len(text) - 1))
    return text, text[start : draw(st.integers(start + 1, len(text)))]


@given(expression=EXPRESSIONS, x=st.integers(), y=st.integers())
def test_algebra(expression: object, x: int, y: int) -> None:
    values, simple = {"x": x, "y": y}, algebra.simplify(expression)
    assert algebra.evaluate(simple, values) == algebra.evaluate(expression, values)


@given(program=st.lists(st.sampled_from([*bytecode.CONSTANTS, *bytecode.OPERATIONS]), max_size=30))
def test_bytecode(program: list[str]) -> None:
    if expected := bytecode.verify(program):
        assert type(bytecode.run(program)).__name__ == expected


@given(headers=st.dictionaries(st.text(), st.text()))
def test_proxy(headers: dict[str, str]) -> None:
    forwarded = proxy.forward(headers, "192.0.2.1")
    assert forwarded.keys().isdisjoint(proxy.HOP_BY_HOP)
    assert forwarded["x-forwarded-for"].endswith("192.0.2.1")


@given(text=st.text())
def test_compression(text: str) -> None:
    assert compression.expand(compression.compress(text)) == text


@given(address=st.builds(addresses.Address, st.tuples(*[st.integers(0, 0xFFFF)] * 8)))
def test_addresses(address: addresses.Address) -> None:
    assert ipaddress.IPv6Address(str(address)).packed == struct.pack(">8H", *address.groups)


@given(pair=texts_with_patterns())
def test_search(pair: tuple[str, str]) -> None:
    text, pattern = pair
    expected = [at for at in range(len(text)) if text.startswith(pattern, at)]
    assert list(search.find_all(text, pattern)) == expected
