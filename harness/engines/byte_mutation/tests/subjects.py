"""Runs the search in this process, on a function whose coverage is the labels that it reports."""

import contextlib

from fuzzfarm.harness.engines.byte_mutation.byte_mutations import ByteMutator
from fuzzfarm.harness.engines.byte_mutation.loop import (
    EXECUTION_S,
    ExecutionOutcome,
    Search,
    Subject,
)
from fuzzfarm.harness.engines.byte_mutation.repeats import Repeats
from fuzzfarm.harness.engines.byte_mutation.scheduler import Scheduler
from fuzzfarm.harness.engines.byte_mutation.strategies import Setup, strategies_of
from fuzzfarm.targets.support.effort import clock


class Labels:
    """Counters with one branch for each label."""

    def __init__(self):
        self.news, self._places, self._hits, self._known = [], {}, bytearray(), None

    def reach(self, label):
        is_new = label not in self._places
        place = self._places.setdefault(label, len(self._places))
        self._hits.extend(bytes(is_new))
        self._hits[place] = min(self._hits[place] + 1, 255)
        if is_new or (self._known is not None and not self._known >> 8 * place & 1):
            self.news.append(place)

    def take_news(self):
        taken = sum(1 << 8 * place for place in set(self.news))
        self.news.clear()
        return taken

    def count_all(self, _common=0):
        self._known = None

    def screen(self, known):
        self._known = known
        return True

    def counted_share(self, _execution_s):
        return 0.25

    def clear(self):
        self._hits[:] = bytes(len(self._hits))

    def copy(self):
        return bytes(self._hits)


@contextlib.contextmanager
def counted(count):
    """Count the effort by executions, and restore the clock afterwards."""
    before = dict(vars(clock))
    clock.count(lambda: count() * EXECUTION_S)
    try:
        yield
    finally:
        vars(clock).update(before)


class Trial:
    """A search of `function(data, reach)`. Each type of exception is one failure."""

    def __init__(self, function, seeds=(), *, seed=1, fatal=(), failure_s=0.0, **subject):
        self.executed, self.failures = [], {}
        self._function, self._seeds, self._failure_s = function, seeds, failure_s
        self._seed, self._fatal, self._subject = seed, fatal, {"max_size": 4096, **subject}
        self._labels = Labels()

    def _execute(self, data):
        self.executed.append(data)
        try:
            return self._function(data, self._labels.reach)
        except Exception as error:
            is_new = type(error) not in self.failures
            self.failures.setdefault(type(error), data)
            clock.add(self._failure_s)
            self.repeats.failed(type(error).__name__, data, EXECUTION_S + self._failure_s)
            return ExecutionOutcome.NEW_FAILURE if is_new else ExecutionOutcome.REPEAT

    def run(self, executions, only=(), until=None, **setup):
        """Search with the strategies in `only`, or with all, and return this trial."""
        with counted(self.executed.__len__):
            self.repeats = Repeats(ExecutionOutcome.IGNORED, self._fatal)
            subject = Subject(
                execute=self._execute,
                executions=self.executed.__len__,
                counters=self._labels,
                **self._subject,
            )
            self.search = search = Search(subject, self._seed, self.repeats)
            bytewise = ByteMutator(search.rng, (), search.pool.texts)
            every = strategies_of(search, Setup(bytewise=bytewise, seeds=self._seeds, **setup))
            self.scheduler = Scheduler([it for it in every if it.name in only or not only])
            for data in self._seeds:
                search.take(data)
            while len(self.executed) < executions and until not in self.failures:
                search.step(self.scheduler)
        return self
