"""Decides whether the engine can guide the installed Hypothesis, by running its self-test."""

from __future__ import annotations

import contextlib
import functools
import importlib
import traceback

from fuzzfarm.harness.engines.choices.guidance import OLDEST, is_old, reason_of


def import_engine() -> None:
    """Import the modules that `problem` needs, so that pytest does not rewrite them later."""
    with contextlib.suppress(Exception):  # `problem` reports it
        importlib.import_module(f"{__package__}.{'unguided.calls' if is_old() else 'self_test'}")


def import_worker(module: str) -> None:
    """Import a module of the guided worker in a fork server, so that no fork has to."""
    if not is_old():
        with contextlib.suppress(Exception):  # `problem` reports it
            importlib.import_module(f"{__package__}.{module}")


@functools.cache
def problem(*, of_suite: bool) -> str:
    """Return why the engine cannot guide this Hypothesis, and the fix; empty if it can."""
    if is_old():
        return f"fuzzfarm guides only Hypothesis {OLDEST[0]}.{OLDEST[1]} or newer; upgrade it"
    try:
        from fuzzfarm.harness.engines.choices import self_test

        self_test.run(of_suite=of_suite)
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # Hypothesis's control exceptions are not of type Exception
        traceback.print_exc()  # for the worker's log
        return reason_of(error.__cause__ or error)
    return ""
