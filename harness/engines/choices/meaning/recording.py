"""Describes each test case of a replay in the case log, before the test can change its values.

This package also serves a Hypothesis that cannot be guided, so it uses only `inspection`.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
import sys
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import hypothesis

from fuzzfarm.harness.engines.choices.meaning import sites
from fuzzfarm.harness.engines.choices.meaning.digests import Digester, lines_of, of_test_files
from fuzzfarm.harness.engines.choices.meaning.origins import Origins
from fuzzfarm.harness.engines.choices.meaning.rebuilding import Supplier, report_change
from fuzzfarm.harness.engines.choices.meaning.running_case import RunningCase, body_of, promise_of
from fuzzfarm.harness.workers.protocol import case_log
from fuzzfarm.harness.workers.protocol.case_log import Entry, EntryKind
from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection


class MeaningRecorder(contextlib.ExitStack):
    """A context in which the watched tests are recorded. At its end, the log has the failing case.

    `item` is pytest's item if the test belongs to a suite.
    """

    def __init__(self, item: Any = None) -> None:
        super().__init__()
        self._item, self._request = item, case_log.request()
        self._heading: list[Entry] = [
            (EntryKind.TEST, getattr(item, "nodeid", "")),
            (EntryKind.PROMISE, promise_of(getattr(item, "function", None))),
            (EntryKind.GENERATOR, f"hypothesis {hypothesis.__version__}"),
        ]
        self._origins = Origins()
        self._case = RunningCase(self._heading, self._origins, None)
        self._failed: list[tuple[BaseException, RunningCase]] = []
        self._function: Any = None
        self._draw_error: BaseException | None = None
        self.has_begun = False
        """Whether a watched test has been called."""
        self.push(self._finish)

    @property
    def is_rebuilding(self) -> bool:
        """Whether the test gets stored values, so that any test case that reaches it will do."""
        stored = self._request and self._request.meaning
        return bool(stored and stored.steps)

    def watch(self, state: Any, *, has_meaning: bool = True) -> None:
        """Record the test cases of a call, given its `Call.state`.

        They have no meaning to store if the input does not name the call.
        """
        if self._request is None:
            return
        if self._function is None:
            self.callback(inspection.wrap_draws(self._watching))
        if function := inspection.given_function_of(state):
            owner, attribute = state, "test"
        else:
            owner, attribute, function = state.function.hypothesis, "inner_test", state.function
        self._function, test = function, getattr(owner, attribute)
        self._origins.module = body_of(test).__module__
        if not has_meaning:
            self._heading.append((EntryKind.UNNAMED_CALL, True))
        if self._request.wants_site:
            self._heading.append((EntryKind.SITE, sites.site_of(self._item, function, test)))
            case_log.add(self._heading[-1])
        self._replace(owner, attribute, self._recording(test, function))

    def _replace(self, owner: object, attribute: str, value: object) -> None:
        self.callback(setattr, owner, attribute, getattr(owner, attribute))
        setattr(owner, attribute, value)

    def _watching(self, usual: Callable[..., Any]) -> Callable[..., Any]:
        def draw(data: Any, strategy: Any, *more: Any, **named: Any) -> Any:
            plain = functools.partial(usual, data, strategy, *more, **named)
            observed = functools.partial(self._origins.draw, data, strategy, plain)
            try:
                return observed() if self._origins.depth else self._case.draw(data, observed)
            except BaseException as error:  # it is only noted
                self._draw_error = error
                raise

        return draw

    def _recording(self, test: Any, function: Any) -> Callable[..., Any]:
        outer = inspect.signature(function).parameters
        inner = inspect.signature(test).parameters
        request = self._request or case_log.CaseRequest()
        stored = request.meaning if self.is_rebuilding else None

        @functools.wraps(test)
        def recorded(*arguments: Any, **named: Any) -> Any:
            self.has_begun = True
            supplier = (
                None
                if stored is None
                else Supplier(stored, self._origins, is_strict=request.is_strict)
            )
            case = self._case = RunningCase(self._heading, self._origins, supplier)
            positional = dict(zip(inner, arguments, strict=False))
            values = positional | named
            generated = {name: values.pop(name) for name in [*values] if name not in outer}
            values |= case.begin(test, generated, values)
            arguments = (*map(values.pop, positional), *arguments[len(positional) :])
            try:
                with case.running(), _tracing(request.traced):
                    return test(*arguments, **values)
            except BaseException as error:  # it is only noted
                self._failed.append((error, case))
                raise

        return recorded

    def _finish(self, _type: object, error: BaseException | None, _at: object) -> None:
        if self._request is None or self._function is None:
            return
        # Hypothesis goes on after an explicit example has failed.
        first = error.exceptions[0] if isinstance(error, BaseExceptionGroup) else None
        for raised, case in self._failed:
            if case is not self._case and (raised is error or raised is first):
                case.write()
        stored = self._request.meaning
        if error is not None and error is self._draw_error:
            case_log.add((EntryKind.STRATEGIES, self._strategies()))
        elif stored and stored.strategies and stored.strategies != self._strategies():
            report_change("the failure was in a strategy, so it has no values to rebuild")
        elif self.is_rebuilding and not self.has_begun:
            report_change("its strategies give no test case")

    def _strategies(self) -> str:
        strategies = inspection.strategies_of(self._function)
        # In both cases, the test may draw from any strategy in its files.
        if not strategies or "data()" in map(repr, strategies.values()):
            return of_test_files(self._origins.module)
        return Digester(is_code=True).of([*strategies.values()])


@contextlib.contextmanager
def _tracing(names: Sequence[str]) -> Iterator[None]:
    """Within this context, log each executed line of the files with these names."""
    if not names:
        yield
        return

    @functools.cache
    def log(file: str, line: int) -> None:
        code = "".join(lines_of(file)[line - 1 : line]).strip()
        case_log.add((EntryKind.EXECUTED, (file.rpartition("/")[2], code)))

    def trace(frame: types.FrameType, _event: str, _value: object) -> Any:
        if frame.f_code.co_filename.rpartition("/")[2] not in names:
            return None
        log(frame.f_code.co_filename, frame.f_lineno or 0)
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(before)
