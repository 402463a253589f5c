"""Made-up histories for tests."""

import time

from fuzzfarm.harness.corpora.history import Discovery, History, RunEntry

BEGAN_S = round(time.time()) - 10_000


def entry(number, edges=100, **fields):
    """Return a run of a minute that has replayed its corpus. Only run 0 finds something."""
    found = 0 if number else edges
    usual = RunEntry(f"run-{number}", BEGAN_S + number, 60.0, 60.0, 60_000, edges, found, 0, 0)
    return usual._replace(**{"loaded_edges": edges - found, "catch_up_s": 1.0, **fields})


def history_of(*runs, **fields):
    """Return the history of these runs, each of which has made its finds at its end."""
    history = History(runs=[*runs], **fields)
    for run in runs:
        history.executions += run.executions
        history.active_s += run.active_s
        history.edges = run.edges
        if run.new_edges or run.new_crashes:
            history.last_find = Discovery(history.executions, history.active_s, run.edges)
    return history


def saturated(**fields):
    return history_of(*map(entry, range(3)), **fields)
