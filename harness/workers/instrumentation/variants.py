"""Makes the instrumented versions of a module's functions, each when it is first called.

Most functions of a large package never run, and patching them all would take a minute. A module is
therefore imported with a stub in place of each function (see `stubs`). The first call instruments
the function, together with those defined in it. Code outside functions is instrumented only in a
server's script, because the coverage of imports does not count.
"""

from __future__ import annotations

import ast
import contextlib
import functools
import gc
import inspect
import itertools
import os
import pathlib
import sys
import time
import types
import zlib
from collections.abc import Callable, Hashable, Iterator
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import (
    branch_counts,
    code_cache,
    exclusions,
    feature_keys,
    first_calls,
    jit,
    omissions,
    patch_cache,
    stubs,
    sys_monitoring,
)
from fuzzfarm.harness.workers.instrumentation.patch_cache import Hooks
from fuzzfarm.targets.support import bytecode
from fuzzfarm.targets.support.libraries import atheris_internals
from fuzzfarm.targets.support.unpatched import unpatched

UNPATCHABLE: Final = "the farm cannot rewrite such code, so it runs without coverage"
SLOW_CALLS: Final = 20
"""The number of calls of a stub that take about as long as a search for its function objects."""
SMALL_MODULES: Final = 5
"""The number of modules for which that holds. A search reads all objects of a larger subject."""
LARGE_MODULES: Final = 30
"""The number of modules from which on it takes seconds to patch what their import calls."""
MOST_DECORATORS: Final = 5
_WRAPPED_IN: Final[dict[type, str]] = {
    types.FunctionType: "__wrapped__",
    classmethod: "__func__",
    staticmethod: "__func__",
    property: "fget",
}
_RESUMABLE: Final = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
_COMPREHENSIONS: Final = ("<listcomp>", "<setcomp>", "<dictcomp>", "<genexpr>")
MAX_ATTEMPTS: Final = 3
"""The number of times that instrumenting a function may run out of memory."""
Rewrite = Callable[[bytes, str], ast.Module]
"""A function that takes a module's source and path, and returns the syntax tree to compile
instead."""


class SubjectModule:
    """A module of the subject.

    `plain` is its code as Python would run it. `rewrite` makes the engine's changes to its source.
    With `has_fixed_numbers`, branches have the same numbers in every process, whichever runs first.
    """

    def __init__(
        self,
        name: str,
        path: str,
        plain: types.CodeType,
        rewrite: Rewrite | None = None,
        *,
        has_fixed_numbers: bool = False,
    ) -> None:
        self.name = name
        self.path = path
        self.plain = plain
        self.rewrite = rewrite
        self.has_fixed_numbers = has_fixed_numbers
        self.hooks = patch_cache.CALLS
        self.is_on_demand = False
        """Whether the module is instrumented because an input executed it; see `on_demand`."""
        self.functions: list[PatchedFunction] = []
        """The outermost functions that are not excluded, in the order of the code."""
        self.excluded: set[str] = set()
        """The qualified names of the functions that must keep their plain code."""
        self.digest = 0
        """A checksum of the source, once the module is instrumented."""
        self._text: bytes | None = None
        self._rewritten: dict[Rewrite, dict[int, types.CodeType]] = {}

    @unpatched
    def instrument(self, hooks: Hooks) -> types.CodeType:
        """Return the code to import, and register this module as the subject's."""
        self.hooks = hooks
        sources[self.name] = self
        if exclusions.covers(self.name):
            exclusions.list_module(self.name, self.plain)
            return self.plain
        # The text is read now, because the user may edit the file during the run.
        with contextlib.suppress(OSError):
            self._text = pathlib.Path(self.path).read_bytes()
            self.digest = zlib.crc32(self._text)
        compiled = jit.compiled_functions(self._text or b"", self.plain)
        self.report(compiled, jit.REASON)
        self.excluded = compiled | exclusions.functions_in(self.name)
        return exclusions.replaced(self.plain, self._stand_in)

    def instrument_script(self, hooks: Hooks) -> types.CodeType:
        """Return the code to run as the main program, with its top level instrumented too.

        A small server has its whole loop there. The script's functions are instrumented at once.
        """
        code = self.instrument(hooks)
        if exclusions.covers(self.name):
            return code
        script = PatchedFunction(self, self.plain, len(self.functions))
        self.functions.clear()  # their stubs are not used
        return script.instrument()

    def _stand_in(self, code: types.CodeType) -> types.CodeType | None:
        """Return the code to import for a function, or None for other code, such as a class."""
        if code.co_qualname in self.excluded:
            return code
        if not exclusions.is_function(code):
            return None
        function = PatchedFunction(self, code, len(self.functions))
        self.functions.append(function)
        return function.code_to_import()

    def rewritten(self, plain: types.CodeType, rewrite: Rewrite | None) -> types.CodeType:
        """Return the code that a function has if the module's source is rewritten."""
        if rewrite is None or self._text is None:
            return plain
        if rewrite not in self._rewritten:
            module = self._compile(self._text, rewrite)
            pairs = [(self.plain, module), *exclusions.pairs(self.plain, module)]
            self._rewritten[rewrite] = {
                id(own): other for own, other in pairs if own.co_freevars == other.co_freevars
            }
        return self._rewritten[rewrite].get(id(plain), plain)

    def _compile(self, text: bytes, rewrite: Rewrite) -> types.CodeType:
        file = self.plain.co_filename
        maker = f"{rewrite.__name__} {patch_cache.digest_of(rewrite.__code__.co_filename)}"
        try:
            return code_cache.compiled(
                file,
                text,
                f"{maker} {file} {sys_monitoring.has_atheris()}",  # the rewriting depends on both
                lambda: compile(rewrite(text, file), file, "exec", dont_inherit=True),
            )
        except (SyntaxError, ValueError, RecursionError):  # Python accepts only the real source
            return self.plain

    def report(self, functions: set[str], reason: str) -> None:
        """Report that these functions of the module are not instrumented."""
        omissions.report("function", [f"{self.name}.{name}" for name in sorted(functions)], reason)


class PatchedFunction:
    """An outermost function of a module, and the trigger of its stub."""

    def __init__(self, source: SubjectModule, plain: types.CodeType, index: int) -> None:
        self.source = source
        self.plain = plain
        self.stub: types.CodeType | None = None
        self.code: types.CodeType | None = None
        """The instrumented code, once it is needed."""
        self.holders: list[types.FunctionType] = []
        """The function objects that are known to have been created from the stub."""
        self._index = index
        self._stub_calls = self._searches = self._attempts = self._branches = 0
        self._edited: dict[Hashable, PatchedFunction] = {}
        """The function for each edited copy of the stub, by its edits."""

    def __reduce__(self) -> tuple[Callable[[str, int], PatchedFunction], tuple[str, int]]:
        """Support pickling, because subjects may copy a function with all its constants."""
        return _function_at, (self.source.name, self._index)

    def __repr__(self) -> str:
        return f"<instrumentation of {self.source.name}.{self.plain.co_qualname}>"

    @property
    def key(self) -> int:
        """The part of a feature's key that stands for this function."""
        return feature_keys.function_id(self.source.name, self.plain_codes())

    def code_to_import(self) -> types.CodeType:
        """Return the stub, or the instrumented code if that takes no patching."""
        if bytecode.IS_KNOWN and sys_monitoring.has_atheris():
            self.stub = stubs.stub_of(self.plain, self)
            return self.stub
        return self.instrument()

    def __getitem__(self, slots: tuple[Any, ...]) -> stubs.NegatedCall:
        """Return the call that the stub is to make; see `stubs.Trigger`."""
        frame = sys._getframe(1)
        stub = frame.f_code
        function = self if stub is self.stub else self._edited_like(stub)
        return stubs.call_of(function._code_to_run(), frame.f_globals, slots)

    def _edited_like(self, stub: types.CodeType) -> PatchedFunction:
        edits = stubs.edits_of(stub)
        if edits not in self._edited:
            edited = PatchedFunction(self.source, stubs.edited_like(self.plain, stub), self._index)
            edited.stub = stub
            self._edited[edits] = edited
        return self._edited[edits]

    def _code_to_run(self) -> types.CodeType:
        """Return the code for a call of the stub, and spare later calls that detour."""
        if first_calls.is_suspended():
            return self.plain
        self._stub_calls += 1
        # The search is repeated seldom, because the subject may keep making new copies.
        due = SLOW_CALLS ** (1 + 2 * self._searches) * (1 + len(sources) // SMALL_MODULES)
        if self._stub_calls == SLOW_CALLS:
            self.add_holders([*self._holders_by_name()])
        if self.code is None:
            is_large_import = _imports and len(sources) > LARGE_MODULES
            if is_large_import and self._stub_calls < due and not self._outlives_call:
                self._lend_plain_code()
                return self.plain
            try:
                first_calls.run(self.instrument, may_run_subject=uses_standard_library())
            except MemoryError:  # the subject has used up the memory limit
                self._give_up_if_repeated()
                return self.plain
        if self._stub_calls >= due:
            self._searches += 1
            self.find_holders()
        self._replace_stubs()
        return self.code or self.plain

    def _holders_by_name(self) -> Iterator[types.FunctionType]:
        """Yield the function object with the stub, if its module has it under its own name."""
        found: Any = sys.modules.get(self.source.name)
        for name in self.plain.co_qualname.split("."):
            # `getattr` could run the code under test.
            is_namespace = type(found) is types.ModuleType or issubclass(type(found), type)
            found = vars(found).get(name) if is_namespace else None
        for _ in range(MOST_DECORATORS):
            if type(found) is types.FunctionType and found.__code__ is self.stub:
                yield found
            if type(found) in _WRAPPED_IN:
                found = getattr(found, _WRAPPED_IN[type(found)], None)

    def _lend_plain_code(self) -> None:
        """Spare the rest of an `importing` block the detour through the stub."""
        for function in self.holders:
            if function.__code__ is self.stub:
                function.__code__ = self.plain
                _imports[-1].append((function, self))

    @functools.cached_property
    def _outlives_call(self) -> bool:
        """Whether some of the code may run after the call, as a closure or a generator does."""
        _, *inner = self.plain_codes()
        has_closure = any(code.co_name not in _COMPREHENSIONS for code in inner)
        return has_closure or bool(self.plain.co_flags & _RESUMABLE)

    def _give_up_if_repeated(self) -> None:
        self._attempts += 1
        if self._attempts >= MAX_ATTEMPTS:
            self.code = self.plain
            self.source.report({self.plain.co_qualname}, UNPATCHABLE)

    def instrument(self) -> types.CodeType:
        """Return the instrumented code, and make it if this is its first use."""
        if self.code is None:  # another thread may have been first
            self.code = self.version(self.source.rewrite, self.source.hooks)
            instrumented.append(self)
        return self.code

    def plain_codes(self) -> Iterator[types.CodeType]:
        """Yield the plain code of this function and of the functions within it."""
        return _functions_within(self.plain)

    def adopt(self, function: types.FunctionType) -> None:
        """Instrument a function object that was created from one of the `plain_codes`."""
        own = function.__code__
        if own == self.plain:
            self.holders.append(function)
            function.__code__ = self.code or self.stub or own
            return
        # This is a closure, so the function around it has already run.
        first_calls.run(self.instrument, may_run_subject=uses_standard_library())
        inner = dict(exclusions.pairs(self.plain, self.instrument()))
        function.__code__ = inner.get(own, own)

    def find_holders(self) -> None:
        """Search the objects that are not frozen for functions that have the stub."""
        if self.stub is not None:
            referrers = gc.get_referrers(self.stub)
            self.add_holders([one for one in referrers if type(one) is types.FunctionType])

    def add_holders(self, functions: list[types.FunctionType]) -> None:
        """Note function objects that have the stub, and give them the instrumented code if any."""
        self.holders += [function for function in functions if function not in self.holders]
        self._replace_stubs()

    def _replace_stubs(self) -> None:
        for function in self.holders:
            if self.code is not None and function.__code__ is self.stub:
                function.__code__ = self.code

    def version(self, rewrite: Rewrite | None, hooks: Hooks | None) -> types.CodeType:
        """Return the code after `rewrite`. Without `hooks`, it reports no branches."""
        code = self.source.rewritten(self.plain, rewrite)
        if hooks is not None and sys_monitoring.has_atheris():
            code = self._patched(code, hooks, (self.source.path, self._index), self._numbering())
        elif hooks is not None:
            code = sys_monitoring.marked(code, is_script=self.plain is self.source.plain)
        if self.source.excluded:
            code = exclusions.restored(code, self.plain, self.source.excluded)
        if hooks is not None and not sys_monitoring.has_atheris():
            sys_monitoring.watch(code)
        if hooks is not None:
            feature_keys.record_constants(self.key, _functions_within(code))
        return code

    def _numbering(self) -> Callable[[], int]:
        """Return the function that numbers the branches and comparisons."""
        if self.source.has_fixed_numbers:
            place = os.fsencode(f"{self.source.path}:{self._index}")
            return itertools.count(zlib.crc32(place)).__next__
        return feature_keys.recording(self.key, atheris_internals.reserve_number)

    def _patched(
        self, code: types.CodeType, hooks: Hooks, owner: tuple[Any, ...], reserve: Callable[[], int]
    ) -> types.CodeType:
        """Patch a function and those within it. `owner` identifies it among all functions."""
        texts = [constant for constant in code.co_consts if type(constant) is str]
        if atheris_internals.PATCHED in texts:
            return code
        positions = itertools.count()

        def patched_inner(inner: types.CodeType) -> types.CodeType | None:
            if not exclusions.is_function(inner):
                return None
            return self._patched(inner, hooks, (*owner, next(positions)), reserve)

        code = exclusions.replaced(code, patched_inner)
        if code.co_qualname in self.source.excluded:
            return code
        try:
            return patch_cache.patched(code, hooks, owner, reserve)
        except MemoryError:
            raise
        except Exception:  # atheris fails in many ways on code that Python accepts
            self.source.report({code.co_qualname}, UNPATCHABLE)
            return code

    def branches(self) -> int:
        """Return the number of branches that the instrumented code has, without making it."""
        if not self._branches:
            self._branches = sum(map(atheris_internals.count_branches, self.plain_codes()))
        return self._branches


sources: Final[dict[str, SubjectModule]] = {}
"""The subject's modules that this process has loaded, by name."""
instrumented: Final[list[PatchedFunction]] = []
"""The functions that have been instrumented, in that order."""
_imports: Final[list[list[tuple[types.FunctionType, PatchedFunction]]]] = []
"""For each active `importing` block, the function objects that have their plain code meanwhile."""


@contextlib.contextmanager
def importing() -> Iterator[None]:
    """Leave the functions that a large subject calls in this block to their next call."""
    _imports.append([])
    try:
        yield
    finally:
        for holder, function in _imports.pop():
            if holder.__code__ is function.plain:
                holder.__code__ = function.code or function.stub or function.plain


def find_holders() -> None:
    """Note the function objects of all stubs in one pass. Call this before they are frozen."""
    for value in gc.get_objects() if sources else ():
        if type(value) is not types.FunctionType:
            continue
        # Reading `__code__` raises an audit event, which calls the sandbox.
        module = dict.get(value.__globals__, "__name__")
        if type(module) is str and module in sources:
            code = value.__code__
            function = _function_of(code)
            if function is not None and code is function.stub:
                function.add_holders([value])


def instrument_ahead(limit_s: float) -> None:
    """Instrument functions that have not run yet, for about this many seconds of CPU time.

    A process that forks for each piece of work needs this, because its forks forget their work.
    """
    end_s = time.process_time() + limit_s

    def instrument() -> None:
        for function in waiting:
            function.instrument()
            if time.process_time() > end_s:
                break
        find_holders()

    functions = (function for source in [*sources.values()] for function in source.functions)
    if waiting := [function for function in functions if function.code is None]:
        first_calls.run(instrument, may_run_subject=False)


def plain_code(code: types.CodeType) -> types.CodeType:
    """Return the code that a stub stands for. Any other code is returned as it is."""
    function = _function_of(code)
    return code if function is None else function.plain


def _function_of(code: types.CodeType) -> PatchedFunction | None:
    """Return the function whose stub this is, or None for other code."""
    trigger = stubs.trigger_of(code)
    return trigger if type(trigger) is PatchedFunction else None


def total_branches() -> int:
    """Return the number of branches in the subject's functions, or 0 if that is not known."""
    if not sys_monitoring.has_atheris():
        return 0
    functions = [function for source in [*sources.values()] for function in source.functions]
    return sum(map(PatchedFunction.branches, functions)) - branch_counts.only_imported()


def _function_at(module: str, index: int) -> PatchedFunction:
    return sources[module].functions[index]


def uses_standard_library() -> bool:
    """Return whether the subject includes code that instrumenting may run itself."""
    return any(name.partition(".")[0] in sys.stdlib_module_names for name in [*sources])


def _functions_within(code: types.CodeType) -> Iterator[types.CodeType]:
    if exclusions.is_function(code):
        yield code
    for constant in code.co_consts:
        if type(constant) is types.CodeType:
            yield from _functions_within(constant)
