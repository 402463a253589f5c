"""The total of a gate's counter is fixed, although jobs get further executions."""

from types import SimpleNamespace

from fuzzfarm.harness.runs.execution import GateCounter


def test_stored_inputs_delay_the_counter_but_do_not_raise_its_total():
    limit = SimpleNamespace(executions=100, expected=lambda _processes: limit.executions)
    engine = SimpleNamespace(capabilities=SimpleNamespace(execution_cost=10))
    running = SimpleNamespace(
        job=SimpleNamespace(usual_engine=engine),
        limit=limit,
        totals=SimpleNamespace(executions=0),
        restarts=0,
        over=False,
        refused=None,
    )
    count = GateCounter(SimpleNamespace(jobs=[running], shared=None))
    running.totals.executions = 40
    assert count() == (400, 1000)
    limit.executions += 500  # a restarted worker runs the stored inputs again
    assert count() == (400, 1000)
    running.over = True
    assert count() == (1000, 1000)
