"""Instruments a Python server as a worker does its subject, and reports to the shared memory."""

from __future__ import annotations

import importlib.machinery
import itertools
import os
import sys
import threading
import types
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.harness.workers.in_server.own_code import OwnCode
from fuzzfarm.harness.workers.injection import canaries
from fuzzfarm.harness.workers.instrumentation import (
    code_words,
    first_calls,
    import_hook,
    string_hooks,
    sys_monitoring,
    variants,
)
from fuzzfarm.harness.workers.instrumentation.patch_cache import CALLS
from fuzzfarm.harness.workers.instrumentation.variants import SubjectModule
from fuzzfarm.targets.support.libraries import atheris_internals
from fuzzfarm.targets.toolkit.servers.coverage.python_channel import Channel

_TABLES: Final = frozenset({dict, set, frozenset, tuple, list})
_TEXTS: Final = frozenset({str, bytes})
_MOST_KEYS: Final = 32
"""The number of keys of a table that stand for a lookup that has missed."""
_END: Final = 8
"""The length of the end of a text that marks the place for a missing word."""
_AHEAD_S: Final = 0.1
"""The CPU seconds for which each fork may be delayed, until all functions are instrumented."""


class BranchProbe(import_hook.Finder):
    """The import finder for the server's own code, and the hooks that this code calls."""

    def __init__(self, own: OwnCode, channel: Channel) -> None:
        super().__init__(())
        self._own, self._channel = own, channel
        self._is_hooked = False

    def install(self) -> None:
        """Instrument the modules that are imported from now on, and the script that Python runs."""
        sys.meta_path.insert(0, self)

        def on_event(event: str, arguments: tuple[Any, ...]) -> None:
            if event == "cpython.run_file" and str(arguments[0]).endswith(".py"):
                self._run_script(os.path.abspath(arguments[0]))  # noqa: PTH100 - as Python does

        vars(on_event)["__cantrace__"] = True  # Python otherwise suspends tracing in an audit hook
        if any(word.endswith(".py") for word in sys.orig_argv):
            sys.addaudithook(on_event)

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: types.ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        """Return the spec that the other finders have, with an instrumenting loader if it fits."""
        spec = self._ask_others(fullname, path, target)
        is_source = spec is not None and type(spec.loader) is importlib.machinery.SourceFileLoader
        if spec is not None and is_source and spec.origin in self._own:
            spec.loader = _Loader(fullname, str(spec.origin), self)
        return spec

    def instrumented(self, name: str, path: str, *, is_script: bool) -> types.CodeType:
        """Return the instrumented code of a file, whose edges are the same in every process."""
        if not self._is_hooked:
            self._is_hooked = True
            self._hook()
        plain = import_hook.plain_code(name, path)
        source = SubjectModule(name, path, plain, string_hooks.rewritten, has_fixed_numbers=True)
        code = source.instrument_script(CALLS) if is_script else source.instrument(CALLS)
        self._channel.add_words(code_words.best(code_words.words_of_code(code)))
        if "pickle" in code.co_names:  # an ordinary input raises no audit event in `pickle.loads`
            self._channel.add_words(canaries.PICKLES)
        return code

    def _run_script(self, path: str) -> None:
        """Run the server's script in place of Python, which compiles it without an import hook."""
        if path not in self._own or not os.access(path, os.R_OK):
            return
        names = vars(sys.modules["__main__"])
        loader = importlib.machinery.SourceFileLoader("__main__", path)
        try:
            code = self.instrumented("__main__", path, is_script=True)
        except SyntaxError:
            return  # Python reports it as usual
        names.update(__file__=path, __cached__=None, __loader__=loader)
        try:
            exec(code, names)
        except Exception as error:  # the report must be the one that Python would print
            error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
            sys.excepthook(type(error), error, error.__traceback__)
            sys.exit(1)
        sys.exit(0)

    def _hook(self) -> None:
        took = self._channel.took
        first_calls.activity.listeners.append(self._channel.set_instrumenting)
        os.register_at_fork(before=self._before_fork)
        string_hooks.answer(self._contains, self._asks, self._compares)
        if sys_monitoring.has_atheris():
            atheris_internals.on_branch(took)
            atheris_internals.on_comparison(self._compares)
            return
        sys_monitoring.follow(lambda branch: took(hash((branch, 0))))
        if sys_monitoring.MONITORING is None:
            threading.settrace(sys.gettrace())

    def _before_fork(self) -> None:
        """Spare a server that forks for each connection from instrumenting in each of them."""
        if self._channel.is_ready:
            variants.instrument_ahead(_AHEAD_S)

    def _compares(self, left: Any, right: Any, which: int, site: int, _constant: bool) -> Any:
        self._channel.compared(site, left, right)
        return string_hooks.OPERATORS[which](left, right)

    def _contains(self, item: Any, container: Any) -> bool:
        if item in container:
            return True
        site, compared = sys._getframe(1).f_lineno, self._channel.compared
        if type(container) in _TABLES:
            try:
                keys = [*itertools.islice(container, _MOST_KEYS)]
            except RuntimeError:  # a thread has changed the table
                return False
            for key in keys:
                compared(site, item, key)
        elif type(item) in _TEXTS and type(container) is type(item):
            compared(site, container[-_END:], container[-_END:] + item)
        return False

    def _asks(self, method: Callable[..., Any], site: int, *given: Any) -> Any:
        text = getattr(method, "__self__", None)
        if type(text) in _TEXTS:
            for there, wanted in string_hooks.wanted(text, method.__name__, given):
                start = max(len(there) - _END, 0) if method.__name__ in string_hooks.SEEKS else 0
                self._channel.compared(site, there[start:], wanted[start:])
        return method(*given)


class _Loader(importlib.machinery.SourceFileLoader):
    """Loads a module of the server with instrumentation."""

    def __init__(self, name: str, path: str, probe: BranchProbe) -> None:
        super().__init__(name, path)
        self._probe = probe

    def get_code(self, fullname: str) -> types.CodeType:
        """Return the instrumented code of the module."""
        is_script = sys._getframe(1).f_globals.get("__name__") == "runpy"  # `python -m`
        return self._probe.instrumented(self.name, self.get_filename(fullname), is_script=is_script)
