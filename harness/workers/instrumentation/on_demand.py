"""Instruments each module when an input first executes it, the standard library included.

`atheris.instrument_all` patches every function of the process, which takes about 20 seconds. Here,
a profile function observes some executions instead: the first ones, a sample of the others, and a
repetition of most that reach a new branch. If an observed execution enters a module without
instrumentation, its functions are replaced in place and the input runs again. All intervals are
counted in executions, so the same seed gives the same run.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import (
    branch_counts,
    late_imports,
    missing_coverage,
    omissions,
    preloaded,
    traced_counts,
)
from fuzzfarm.harness.workers.instrumentation.code_words import file_of, namespaces
from fuzzfarm.harness.workers.instrumentation.import_hook import Finder
from fuzzfarm.harness.workers.instrumentation.patch_cache import Hooks
from fuzzfarm.harness.workers.instrumentation.variants import sources
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.large_growth import LARGE

Run = Callable[[bytes, Any], object]

FIRST: Final = 8
"""The number of executions that are all observed. The gaps then grow by `GAP_STEP`."""
GAP_STEP: Final = 4
LONGEST_GAP: Final = 1024
REPETITIONS, REPETITION_COST = 12, 40
"""The number of repetitions that are free, and the executions that earn each further one."""
_IMPORT: Final = sys.modules["_frozen_importlib"]._find_and_load.__code__
"""The code of the function through which every import of a new module passes."""
_NEVER: Final = Finder(
    """__main__ _frozen_importlib _frozen_importlib_external _weakrefset abc atheris concurrent
    contextlib coverage ctypes dis encodings enum functools fuzzfarm genericpath hypothesis
    importlib inspect linecache logging mock os pathlib pkgutil posixpath queue random re selectors
    shutil signal socket subprocess tempfile threading traceback typing unittest warnings weakref
    zipimport""".split()  # noqa: SIM905 - shorter than a list
)
"""Modules that the farm itself needs, or whose branches depend on chance, time or caches.

They are instrumented only if the subject names them.
"""
_NO_HARNESS: Final = Callback(function=len, flags={})


class ModuleObserver:
    """The state of on-demand instrumentation for one subject, which may be a harness."""

    def __init__(self, own: tuple[str, ...], hooks: Hooks, adapter: object) -> None:
        self._own = Finder(own)
        self._hooks = hooks
        harness = self._harness = adapter if isinstance(adapter, Callback) else None
        self._include = Finder(harness.include if harness else ())
        self._exclude = Finder(harness.exclude if harness else ())
        self._decided: set[str] = set()

    def wrap(self, run: Run) -> Run:
        """Return a function that calls `run`, and instruments the modules that it executes."""
        found, observed = branch_counts.newly_reached, self._observed
        gap = left = -FIRST
        calls, free_at = 0, -REPETITIONS * REPETITION_COST

        def run_on_demand(data: bytes, subject: Any) -> object:
            nonlocal gap, left, calls, free_at
            left -= 1
            if left > 0:
                result = run(data, subject)
                if not found or free_at > calls + gap - left:
                    return result
                free_at += REPETITION_COST
                _forget_coverage()
            elif data.startswith(LARGE):  # observing a measurement would distort its times
                return run(data, subject)
            else:
                calls += max(gap, 1)
                gap = left = min(gap + (GAP_STEP if gap > 0 else 1), LONGEST_GAP)
            return observed(run, data, subject)

        return run_on_demand

    def has_reached(self) -> bool | None:
        """Return whether a harness has called any code under test, or None if that is unknown."""
        if self._harness is None:
            return None
        others = {"__main__", "fuzzfarm", *self._harness.scaffolding, *sys.stdlib_module_names}
        if any(name.partition(".")[0] not in others for name in self._decided):
            return True
        return False if missing_coverage.has_only_python(self._harness.tested) else None

    def _observed(self, run: Run, data: bytes, subject: Any) -> object:
        """Run an input until all modules that it executes are instrumented."""
        entered: dict[object, dict[str, Any]] = {}

        watching = (self._harness or _NO_HARNESS).observing
        importing = 0

        def profile(frame: FrameType, event: str, _argument: object) -> None:
            nonlocal importing
            # The top level of a module that is being imported is not the input's work, and
            # neither is the farm's signal handler.
            if frame.f_code is _IMPORT or frame.f_code is preloaded.HANDLER:
                importing += (event == "call") - (event == "return")
            elif not importing:
                entered[frame.f_globals.get("__name__")] = frame.f_globals

        while True:
            previous = sys.getprofile(), threading.getprofile()
            threading.setprofile(profile)
            sys.setprofile(profile)
            try:
                with watching(data, _report_drained):
                    result = run(data, subject)
            finally:
                sys.setprofile(previous[0])
                threading.setprofile(previous[1])
                if threading.active_count() > 1:  # a thread that was there before is not observed
                    entered.update(it for it in namespaces() if self._own.covers(it[0]))
                is_changed = self._instrument(entered)
            if not is_changed:
                return result
            _forget_coverage()

    def _instrument(self, entered: dict[object, dict[str, Any]]) -> bool:
        """Instrument the new modules among these, and return whether there were any."""
        names = entered.keys() - self._decided
        new = {name: entered[name] for name in names if type(name) is str}
        self._decided.update(new)
        wanted = [(name, new[name]) for name in sorted(new) if self._wants(name, new[name])]
        if wanted:
            late_imports.observed(lambda: preloaded.instrument_on_demand(wanted, self._hooks))()
        return bool(wanted)

    def _wants(self, name: str, namespace: dict[str, Any]) -> bool:
        if name in sources or self._exclude.covers(name) or not file_of(namespace).endswith(".py"):
            return False
        is_included = not self._include.prefixes or self._include.covers(name)
        return self._own.covers(name) or (is_included and not _NEVER.covers(name))


def _report_drained(call: str, cause: str) -> None:
    reason = f"{cause} takes the whole input; move that call to the end, or give it a smaller size"
    omissions.report("provider", [call], reason)


def _forget_coverage() -> None:
    """Clear the counts of an execution that is about to be repeated."""
    branch_counts.clear()
    traced_counts.clear()
