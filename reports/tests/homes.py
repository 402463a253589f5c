"""State directories of any size for the tests of pages, in the format that runs write."""

import random

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Trial, tried
from fuzzfarm.harness.events import events
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.measurement.blockers import results

BEGIN_S = 1_790_000_000
JOB = "resp:parse@redis-py"


def crash(home, number, message="", data=b"", text="", check="resp:parse"):
    """Store a crash with its own location, found `number` hours after the first."""
    line = f"self.rows_{number}[at]"
    frames = (Frame("shop.cart", f"read_{number}", 7, "/srv/shop/cart.py", line, f"x = {line}"),)
    failure = Failure(
        "exception", "IndexError", message or f"row {number}", frames=frames, text=text
    )
    data = data or random.Random(number).randbytes(number % 50 + 1)
    fields = (*check.split(":"), "own", "shop", "1.0", failure, ("shop",), data, "run-000")
    return store.record(
        home, store.Occurrence(*fields, BEGIN_S + 3600 * number, failed=1, tries=1)
    )[0]


def replayed(home, crash, time_s, version, *, fails):
    """Store the replay of a crash on a version, as `triage verify` does."""
    trial = Trial(version, time_s, int(fails), 1)
    return store.change(home, crash.id, lambda stored: tried(stored, trial))


def measurement(home, selection=JOB, code='if magic == b"RIFF":', crashes=()):
    """Store a result of `fuzz coverage`, with twelve entries in each list."""
    place = ("shop/cart.py", "/srv/shop/cart.py", 7)
    blocker = results.Blocker(*place, "read", "if", "never true", code, 40, 41, ("Cart.fill",))
    uncalled = results.Uncalled("shop.checkout", *place, 3, 30)
    lists = (blocker,) * 12, 50, (uncalled,) * 12, 12
    results.save(home, results.Measurement((selection,), BEGIN_S, 5, 10, 90, crashes, *lists))


def run(home, number, points=20, job=JOB, note="", fixed=()):
    """Write the event log of a run with a fuzz job and a suite, `number` days after the first."""
    name = f"run-{number:03}"
    logged = [
        (None, events.RunStarted((job,), (job,), points, 1, 1, "fuzz run")),
        *((job, events.Progress(99 * at, 99, at, 2 * at, at, 0, 0, at)) for at in range(points)),
        (job, events.Noticed(note)),
        (job, events.JobFinished(99 * points, points, 2 * points, 5, 0, points, 1, 0, 0.4, 1, 9)),
        (
            "kv:stress@reference",
            events.SuiteTestFinished("ends", 1, 2, 0, (), note or "12 ms late"),
        ),
        (None, events.RunFinished("budget", 0, (), (), (), points, fixed_crashes=fixed)),
    ]
    home.run(name).mkdir()
    lines = (
        events.to_json(events.Envelope(name, BEGIN_S + 86400 * number, *one)) for one in logged
    )
    (home.run(name) / "events.jsonl").write_text("\n".join(lines) + "\n")
    return home.run(name) / "events.jsonl"
