"""A scheduler's method that its samples contradict is a question, unless it is declared."""

import collections
import datetime
import time

import pytest

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import findings, machines
from fuzzfarm.targets.tests.machine_findings import machine_of, searched
from fuzzfarm.targets.toolkit import contracts, remarks
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.fixture(autouse=True)
def fresh(monkeypatch):
    monkeypatch.setattr(remarks, "_counts", collections.Counter())


def questions():
    return remarks.describe().split(remarks.QUESTION)[1:]


def search(code, declarations="", examples=10):
    machines.run(machine_of("scheduler", code, declarations)[0], examples, 1)


class Intervals:
    """A scheduler that returns the names of the jobs that are due."""

    def __init__(self):
        self.jobs = {}

    def every(self, name, seconds):
        self.jobs[name] = [time.time() + seconds, seconds, None]

    def remove(self, name):
        self.jobs.pop(name, None)

    def run_due(self):
        due = [(name, job) for name, job in self.jobs.items() if job[0] <= time.time()]
        for name, job in due:
            job[0] = time.time() + job[1]
            if not job[1]:
                del self.jobs[name]
            if job[2]:
                job[2]()
        return self.reported(due)

    def reported(self, due):
        return [name for name, _ in due]


class Mixed(Intervals):
    """Only its jobs that run once have a callback."""

    most_jobs = 10

    def call_later(self, name, delay, callback):
        if len(self.jobs) < self.most_jobs:
            self.jobs[name] = [time.time() + delay, 0, callback]


class MixedWithoutNames(Mixed):
    def reported(self, due):
        return [name for name, job in due if not job[2]]


class DisablesLogging(Intervals):
    def disable(self, name):
        self.quiet = name

    def enable(self, name):
        self.loud = name


class StartsAfresh(Intervals):
    def restart(self):
        self.jobs = {}


class Reminders(Intervals):
    def at(self, name, when):
        self.reminder = name, when


class Misspelled(Intervals):
    def at(self, name, when):
        self.jobz[name] = when


def test_a_scheduler_passes_if_only_some_of_its_jobs_have_callbacks():
    search(Mixed, examples=30)

    assert "add_once" in machine_of("scheduler", Mixed)[1].names
    assert not questions()


@pytest.mark.integration
def test_a_bug_in_such_a_scheduler_has_a_test_that_guards_the_fix(monkeypatch, request):
    monkeypatch.setattr(Mixed, "most_jobs", 1)
    source = findings.source_of(searched("scheduler", Mixed))

    assert not findings.passes(source, request), source
    monkeypatch.setattr(Mixed, "most_jobs", 10)
    assert findings.passes(source, request), source


GUESSES = [
    (DisablesLogging, "pause", "disable"),
    (StartsAfresh, "restart", "restart"),
    (Reminders, "add_once", "at"),
]


@pytest.mark.parametrize(
    ("code", "operation", "method"), [*GUESSES, (MixedWithoutNames, "add_once", "call_later")]
)
def test_a_contradicted_guess_is_a_question_until_it_is_answered(code, operation, method):
    search(code)
    (question,) = questions()
    assert f">>> scheduler.{method}(" in question
    assert f'methods.{operation} = "{method}"' in question
    assert f"{method}()" not in remarks.describe().partition(remarks.QUESTION)[0]

    remarks._counts.clear()
    search(code, f"methods.{operation}=")
    assert not questions()


@pytest.mark.integration
@pytest.mark.parametrize(("code", "operation", "method"), GUESSES)
def test_a_declared_method_that_fails_its_sample_is_a_crash(code, operation, method):
    with pytest.raises(Violation):
        search(code, f"methods.{operation}={method}", examples=300)


@pytest.mark.integration
def test_an_accident_in_a_guessed_method_is_a_crash():
    with pytest.raises(AttributeError, match="jobz"):
        search(Misspelled, examples=300)
    assert "add-once" not in contracts.learned().provides


class SkipsOneRun(Intervals):
    remove = None

    def cancel(self, name):
        self.jobs[name][0] += self.jobs[name][1]


class Queue:
    def __init__(self):
        self.waiting = {}

    def add(self, name, payload):
        self.waiting[name] = payload

    def remove(self, name):
        del self.waiting[name]

    def poll(self):
        return [*self.waiting]


def next_minute(minutes, after):
    """Take only the field of the minutes, as Celery's `crontab` does."""
    if not minutes.startswith("*"):
        raise ValueError(f"{minutes!r} is no minute")
    return after.replace(second=0) + datetime.timedelta(minutes=1)


@pytest.mark.parametrize(
    ("code", "message"),
    [
        (SkipsOneRun, r'(?s)scheduler.cancel\(name="a"\).*methods.remove = "cancel"'),
        (Queue, r'(?s)take a cron expression.*"5 4 \* \* \*".*methods.add = "add"'),
        (next_minute, r'(?s)next_minute\(minutes="5 4 \* \* \*".*is no minute.*set shape = '),
    ],
)
def test_a_doubt_about_a_required_operation_ends_the_run_with_the_question(code, message):
    with pytest.raises(FarmError, match=message):
        machine_of("scheduler", code)


def test_a_function_with_a_declared_shape_is_blamed_for_its_answers():
    with pytest.raises(Violation, match="due: "):
        search(next_minute, "shape=next_time(expression, after) with naive datetimes", 100)


class Cancels(Intervals):
    remove = None

    def cancel(self, name):
        self.jobs.pop(name, None)

    def remove_task(self, name):
        self.jobs.pop(name, None)


def test_the_names_of_a_method_keep_their_released_order():
    assert machine_of("scheduler", Cancels)[1].names["remove"] == "cancel"
