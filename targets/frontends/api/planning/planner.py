"""Decides which sequence of requests runs next."""

from __future__ import annotations

import collections
import dataclasses
import random
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.api import slots, steps
from fuzzfarm.targets.frontends.api.planning import building
from fuzzfarm.targets.frontends.api.planning.building import Builder, Steps
from fuzzfarm.targets.frontends.api.planning.mutations import Mutator, with_literal
from fuzzfarm.targets.frontends.api.planning.runs import Order, Run, Task
from fuzzfarm.targets.frontends.api.planning.stages import Stages
from fuzzfarm.targets.frontends.api.subjects import Api
from fuzzfarm.targets.toolkit import mutator_errors
from fuzzfarm.targets.toolkit.planners import PlanOutcome, Proposal

MOST_TRIALS: Final = 40
SYSTEMATIC: Final = 0.6
"""The share of the executions that go to the stages, while any of them waits."""
GENERATED: Final = 0.25
"""The share of the other executions that end with a request from Schemathesis."""
BUILT: Final = 0.15
"""The share of the other executions that are built anew, mostly for an operation that resists."""
COMPARED: Final = 0.05
"""The share of the executions without anything new whose comparisons are followed up."""
SHRUNK_OCCURRENCES: Final = (1, 8, 64)
"""The occurrences of one failure that are shrunk."""
MOST_WAITING: Final = 2000
MOST_SLOTS: Final = 3000


@dataclasses.dataclass(slots=True)
class _Entry:
    """A sequence that has reached new coverage."""

    steps: Steps
    seen: list[Any]
    """Some values from its responses."""
    picks: int = 0


class Planner:
    """The `planners.Planner` of an API."""

    def __init__(self, api: Api, rng: random.Random) -> None:
        self._api = api
        self._rng = rng
        has_second = api.sessions is not None and len(api.sessions.login.users) > 1
        users = [""]
        if api.operations.protected:
            users.append(steps.NOBODY)
        if has_second:
            users.append(steps.SECOND)
        self._builder = Builder(api, rng)
        self._mutator = Mutator(self._builder, users, rng)
        self._stages = Stages(self._builder, users, rng)
        self._pool: list[_Entry] = []
        self._urgent: collections.deque[Task] = collections.deque()
        """The tasks that run to their end before anything else, in this order."""
        self._opening: Task | None = self._open()
        self._waiting: collections.deque[Task] = collections.deque(maxlen=MOST_WAITING)
        self._asking: Task | None = None
        self._answers: dict[Task, Run] = {}
        self._is_trial = False
        self._studied: set[str] = set()
        self._sent: set[tuple[str, str]] = set()
        self._failures: collections.Counter[str] = collections.Counter()

    def propose(self) -> Proposal:
        """Return the next input."""
        order = self._next()
        builder = self._builder
        is_exact = order.is_trial or order.is_shrunk
        given = order.steps if is_exact else builder.anchored(order.steps)
        sequence = building.tidy(builder.fresh(given))
        if sequence and not is_exact and self._failures:
            sequence[-1] = dataclasses.replace(sequence[-1], report=self._rng.randrange(4))
        self._is_trial = order.is_trial
        return Proposal(steps.write(sequence), order.is_trial, order.is_shrunk)

    def _next(self) -> Order:
        while self._urgent:
            if order := self._resume(self._urgent[0]):
                return order
            self._urgent.popleft()
        if self._opening and (order := self._resume(self._opening)):
            return order
        self._opening = None
        while self._waiting and self._rng.random() < SYSTEMATIC:
            if order := self._resume(task := self._waiting.popleft()):
                self._waiting.append(task)
                return order
        return Order(self._random())

    def _resume(self, task: Task) -> Order | None:
        try:
            order = task.send(self._answers.pop(task)) if task in self._answers else next(task)
        except StopIteration:
            return None
        self._asking = task
        return order

    def _open(self) -> Task:
        """Try each operation a few times, until it succeeds. Deletions come last."""
        builder = self._builder
        rank = {"POST": 0, "PUT": 1, "DELETE": 3}
        labels = sorted(builder.labels, key=lambda it: (it.count("{"), rank.get(it.split()[0], 2)))
        for _ in range(4):
            for label in labels:
                if not builder.successes[label]:
                    yield Order(builder.extended([], builder.ordinary(label)))

    def _random(self) -> Steps:
        builder = self._builder
        rng = self._rng
        chance = rng.random()
        if chance < GENERATED or not self._pool:
            step = builder.generated(rng.choice(builder.labels))
            if rng.random() < 0.6:
                return builder.extended([], step)
            return [step] if step else []
        if chance < GENERATED + BUILT:
            resisting = [it for it in builder.labels if not builder.successes[it]]
            label = rng.choice(resisting if resisting and rng.random() < 0.5 else builder.labels)
            start = rng.choice(self._pool).steps if rng.random() < 0.5 else []
            return builder.extended(start, builder.ordinary(label, 0.0))
        entry = min(
            rng.choices(self._pool, k=3), key=lambda it: (it.picks + 3) * len(it.steps) ** 0.5
        )
        entry.picks += 1
        mutant = mutator_errors.or_parent(
            lambda: self._mutator.mutate(entry.steps, entry.seen), entry.steps
        )
        if mutant[-1].is_read or rng.random() < 0.4:
            return mutant
        if rng.random() < 0.4:
            return self._stages.with_uses(mutant)
        return self._stages.with_reads(mutant, 2)

    def observe(self, outcome: PlanOutcome) -> None:
        """Learn from the execution that has just ended."""
        builder = self._builder
        history = self._api.history
        sequence = [it if it.name else builder.named(it) for it in steps.read(outcome.data)]
        run = Run(sequence, history[: len(sequence)], outcome.failure)
        if self._asking is not None:
            self._answers[self._asking] = run
            self._asking = None
        is_trial = self._is_trial
        self._is_trial = False
        builder.learn(sequence, run.history, is_new=outcome.is_new)
        if is_trial and outcome.failure is not None:
            self._urgent.append(self._repeat_if_unknown(sequence, outcome.failure))
        if is_trial or not sequence:
            return
        self._study(run)
        if outcome.failure is not None:
            self._after_failure(run, outcome.failure, is_established=outcome.is_established)
            return
        if outcome.is_new and run.history:
            self._keep(run)
        # An optional value is compared on the same branches as its default.
        successes = (it.step for it in run.history if it.is_success)
        sent = {(it.operation, slot) for it in successes for slot in slots.values_of(it)}
        is_novel = not sent <= self._sent and len(self._sent) < MOST_SLOTS
        if outcome.is_new or is_novel or self._rng.random() < COMPARED:
            self._sent |= sent if is_novel else set()
            self._waiting.appendleft(self._stages.match_operands(sequence, outcome.operands()))

    def has_written(self) -> bool:
        """Return whether the latest input had a successful request that is no read."""
        return any(done.reply.status < 400 and not done.step.is_read for done in self._api.history)

    def _repeat_if_unknown(self, sequence: Steps, failure: str) -> Task:
        """Run a trial again as an ordinary input, so that a new failure is shrunk."""
        if not self._failures[failure]:
            yield Order(sequence)

    def _study(self, run: Run) -> None:
        """Begin the stages of each operation that has succeeded for the first time."""
        stages = self._stages
        for index, exchange in enumerate(run.history):
            step = run.steps[index]
            start = run.steps[: index + 1]
            stages.failures[step.operation] //= 2
            if exchange.is_success and not step.user and step.operation not in self._studied:
                self._studied.add(step.operation)
                if step.operation.startswith(("POST ", "PUT ", "PATCH ")):
                    self._urgent.append(stages.find_unique(_needed(start)))
                self._waiting += (
                    stages.vary_users(_needed(start)),
                    stages.vary_values(_needed(start)),
                )

    def _keep(self, run: Run) -> None:
        sequence = run.steps[: len(run.history)]
        parts = (value for exchange in run.history[-3:] for value in exchange.reusable_values())
        # Reads and rejected writes leave the state as it was.
        writes = [it.is_success and not it.step.is_read for it in run.history]
        sources = {steps.source_of(link)[0] for it in sequence for link in it.links.values()}
        state = [
            it for it, wrote in zip(sequence, writes, strict=True) if wrote or it.name in sources
        ]
        short = [it for it in sequence if it in state or it.query or it is sequence[-1]]
        self._pool.append(_Entry(short, [*parts][:40]))
        if any(writes):
            self._waiting.append(self._stages.go_on(state))

    def _after_failure(self, run: Run, failure: str, *, is_established: bool) -> None:
        """Shrink a new failure. A later occurrence may be simpler, so some get a second look."""
        self._failures[failure] += 1
        if len(run.history) < len(run.steps):
            self._stages.failures[run.steps[len(run.history)].operation] += 1
        if is_established:
            return
        is_stalled = any(step.operation in self._api.stalled for step in run.steps)
        if self._failures[failure] in SHRUNK_OCCURRENCES and not is_stalled:
            self._urgent.append(shrink_sequence(run))


def _needed(sequence: Steps) -> Steps:
    """Return the sequence without the reads that its last request takes nothing from."""
    sources = {steps.source_of(link)[0] for it in sequence for link in it.links.values()}
    return [*(it for it in sequence[:-1] if it.name in sources or not it.is_read), sequence[-1]]


def shrink_sequence(failing: Run, *, most_trials: int = MOST_TRIALS) -> Task:
    """Remove requests and values, and end with the smallest sequence that fails in the same way."""
    best = failing.steps[: len(failing.history) + 1]
    # The server keeps what the writes have stored, so a read without values now fails without them.
    keeps_writes = best[-1].is_read and not best[-1].path and not best[-1].query
    tried: set[bytes] = set()
    while most_trials:
        untried = (it for it in _smaller(best, keeps_writes) if steps.write(it) not in tried)
        if (candidate := next(untried, None)) is None:
            break
        tried.add(steps.write(candidate))
        most_trials -= 1
        run = yield Order(candidate, is_trial=True)
        if run.failure == failing.failure:
            best = candidate[: len(run.history) + 1]
    yield Order(best, is_shrunk=True)


def _smaller(sequence: Steps, keeps_writes: bool) -> Iterator[Steps]:
    sources = {steps.source_of(link)[0] for it in sequence for link in it.links.values()}
    spare = [it for it in sequence[:-1] if it.name not in sources]
    spare = [it for it in spare if it.is_read or not keeps_writes]
    for removed in (spare, *([it] for it in reversed(spare))) if spare else ():
        yield [it for it in sequence if it not in removed]
    for index in reversed(range(len(sequence) - 1 if keeps_writes else 0, len(sequence))):
        step = sequence[index]
        usual = {k: it for k, it in step.headers.items() if k.lower() == "content-type"}
        for plain in (dataclasses.replace(step, headers=usual), dataclasses.replace(step, user="")):
            if plain != step:
                yield [*sequence[:index], plain, *sequence[index + 1 :]]
        for slot, value in slots.values_of(step).items():
            for simpler in _simpler(slot, value, is_linked=slot in step.links):
                yield with_literal(sequence, index, slot, simpler)


def _simpler(slot: str, value: Any, *, is_linked: bool) -> Iterator[Any]:
    if slot != "body." and not slot.startswith("path."):
        yield slots.ABSENT
    if type(value) is str and len(value) > 24 and not is_linked:
        yield from (value[: len(value) // 2], value[len(value) // 2 :])
