"""One Hypothesis test for each module of the set `tuning`."""

import datetime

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

from fuzzfarm.reports.bench.suites.sets.tuning import (
    allocator,
    avl,
    btree,
    cache,
    dates,
    lambdas,
    ledger,
    mail,
    markup,
    patches,
    postings,
    ring,
)


class CacheMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.cache = cache.Cache()
        self.model: dict[int, int] = {}

    @rule(key=st.integers(0, 7), lifetime=st.integers(1, 600))
    def put(self, key: int, lifetime: int) -> None:
        self.cache.put(key, lifetime)
        self.model[key] = lifetime

    @rule(key=st.integers(0, 7))
    def delete(self, key: int) -> None:
        self.cache.delete(key)
        self.model.pop(key, None)

    @rule(ticks=st.integers(1, 20))
    def advance(self, ticks: int) -> None:
        self.cache.advance(ticks)
        self.model = {key: left - ticks for key, left in self.model.items() if left > ticks}

    @invariant()
    def has_the_live_keys(self) -> None:
        assert self.cache.deadlines.keys() == self.model.keys()


class AllocatorMachine(RuleBasedStateMachine):
    blocks: Bundle[int] = Bundle("blocks")

    def __init__(self) -> None:
        super().__init__()
        self.arena = allocator.Arena(2**30)

    @rule(target=blocks, size=st.integers(1, 64))
    def allocate(self, size: int) -> int:
        return self.arena.allocate(size)

    @rule(block=consumes(blocks))
    def free(self, block: int) -> None:
        self.arena.free(block)

    @rule(target=blocks, block=consumes(blocks), size=st.integers(1, 64))
    def resize(self, block: int, size: int) -> int:
        return self.arena.resize(block, size)

    @invariant()
    def accounts_for_every_byte(self) -> None:
        assert sum(self.arena.blocks.values()) + sum(self.arena.holes.values()) == 2**30


class MailMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.session, self.body = mail.Session(), b""

    @rule(command=st.sampled_from(["EHLO", "STARTTLS", "AUTH", "RCPT", "RSET"]))
    def send(self, command: str) -> None:
        self.session.send(command)

    @rule()
    def begin(self) -> None:
        if self.session.send("MAIL"):
            self.body = b""

    @rule(chunk=st.binary())
    def write(self, chunk: bytes) -> None:
        if self.session.send("BDAT", chunk):
            self.body += chunk

    @rule()
    def finish(self) -> None:
        if self.session.send("LAST"):
            assert self.session.delivered[-1] == self.body


class LedgerMachine(RuleBasedStateMachine):
    payments: Bundle[ledger.Payment] = Bundle("payments")

    @initialize(percent=st.integers(0, 5))
    def create(self, percent: int) -> None:
        self.ledger = ledger.Ledger(percent)

    @rule(target=payments, amount=st.integers(1, 100_000))
    def charge(self, amount: int) -> ledger.Payment:
        return self.ledger.charge(amount)

    @rule(payment=payments, amount=st.integers(1, 100_000))
    def refund(self, payment: ledger.Payment, amount: int) -> None:
        self.ledger.refund(payment, amount)
        assert payment.refunded <= payment.amount
        assert payment.fee_refunded <= payment.fee

    @rule(payment=consumes(payments))
    def dispute(self, payment: ledger.Payment) -> None:
        self.ledger.dispute(payment)

    @invariant()
    def is_balanced(self) -> None:
        assert self.ledger.customer + self.ledger.merchant + self.ledger.fees == 0


class BtreeMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.tree = btree.Tree()
        self.model: set[int] = set()

    @rule(key=st.integers())
    def add(self, key: int) -> None:
        self.tree.add(key)
        self.model.add(key)

    @rule(key=st.integers())
    def look_up(self, key: int) -> None:
        assert (key in self.tree) == (key in self.model)

    @invariant()
    def has_the_same_size(self) -> None:
        assert self.tree.size == len(self.model)


class RingMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.ring = ring.Ring()
        self.model: list[int] = []

    @rule(item=st.integers())
    def push(self, item: int) -> None:
        self.ring.push(item)
        self.model.append(item)

    @precondition(lambda self: self.model)
    @rule()
    def pop(self) -> None:
        assert self.ring.pop() == self.model.pop(0)

    @precondition(lambda self: self.model)
    @rule(data=st.data())
    def peek(self, data: st.DataObject) -> None:
        index = data.draw(st.integers(0, len(self.model) - 1))
        assert self.ring[index] == self.model[index]


TestCache = CacheMachine.TestCase
TestAllocator = AllocatorMachine.TestCase
TestMail = MailMachine.TestCase
TestLedger = LedgerMachine.TestCase
TestBtree = BtreeMachine.TestCase
TestRing = RingMachine.TestCase

TYPES = st.recursive(st.just("bool"), lambda inner: st.tuples(inner, inner), max_leaves=4)
TERMS = st.recursive(
    st.tuples(st.just("bool"), st.booleans()) | st.tuples(st.just("var"), st.integers(0, 3)),
    lambda inner: st.tuples(st.just("abs"), TYPES, inner) | st.tuples(st.just("app"), inner, inner),
    max_leaves=20,
)
TREES = st.recursive(st.just(()), lambda tree: st.tuples(tree, st.integers(), tree), max_leaves=20)
VALUES = st.recursive(
    st.none() | st.integers() | st.text(),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(), inner, max_size=4),
    max_leaves=10,
)
DOCUMENTS = st.dictionaries(st.text(), VALUES, max_size=4)


@st.composite
def valid_dates(draw: st.DrawFn) -> dates.Date:
    year, month = draw(st.integers(1600, 2999)), draw(st.integers(1, 12))
    return year, month, draw(st.integers(1, dates.days_in(year, month)))


@given(term=TERMS)
def test_lambdas(term: lambdas.Term) -> None:
    if expected := lambdas.type_of(term):
        assert lambdas.type_of(lambdas.step(term)) == expected


@given(tree=TREES, key=st.integers())
def test_avl(tree: avl.Tree, key: int) -> None:
    if avl.is_valid(tree):
        result = avl.insert(tree, key)
        assert avl.is_valid(result)
        assert avl.keys(result) == sorted({key, *avl.keys(tree)})


@given(text=st.text())
def test_markup(text: str) -> None:
    assert "".join(token for _, token in markup.tokenize(text)) == text


@given(items=st.lists(st.builds(postings.Posting, st.integers(0, 10**6), st.integers(1, 100))))
def test_postings(items: list[postings.Posting]) -> None:
    items.sort()
    assert postings.decode(postings.encode(items)) == items


@given(old=DOCUMENTS, new=DOCUMENTS)
def test_patches(old: patches.Document, new: patches.Document) -> None:
    assert patches.apply(old, patches.diff(old, new)) == new


@given(date=valid_dates(), days=st.integers(-10_000, 10_000))
def test_dates(date: dates.Date, days: int) -> None:
    expected = datetime.date(*date) + datetime.timedelta(days)
    assert dates.add_days(date, days) == (expected.year, expected.month, expected.day)
