"""Makes the instrumented code of a module, and remembers it so that it can be exchanged later."""

from __future__ import annotations

import types
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.instrumentation import exclusions, jit, omissions, patch_cache, sys_monitoring
from fuzzfarm.harness.instrumentation.patch_cache import Hooks
from fuzzfarm.targets.support.unpatched import unpatched

UNPATCHABLE: Final = "the farm cannot rewrite such code, so it runs without coverage"
_PATCHED: Final = "__ATHERIS_INSTRUMENTED__"
"""The constant by which atheris recognizes code that it must not patch."""
Compile = Callable[[], types.CodeType]


class Source:
    """A module of the subject, with the functions that compile it.

    `plain` compiles the module as Python would, and `rewritten` compiles it with the engine's
    source changes. `makers` are the files whose code determines the result of `rewritten`.
    """

    def __init__(
        self, name: str, path: str, plain: Compile, rewritten: Compile, makers: tuple[str, ...]
    ) -> None:
        self.name = name
        self.path = path
        self.plain = plain
        self._rewritten = rewritten
        self._makers = makers
        self._hooks = patch_cache.CALLS
        self.is_on_demand = False
        """Whether the module is instrumented because an input executed it; see `on_demand`."""
        self.codes: list[types.CodeType] = []
        """The instrumented versions so far; the first is the one that was imported."""

    @unpatched
    def instrument(self, hooks: Hooks) -> types.CodeType:
        """Return the code to import, and register this module as the subject's."""
        self._hooks = hooks
        if exclusions.covers(self.name):
            code = self.plain()
            exclusions.list_module(self.name, code)
        else:
            code = self._version(hooks)
        sources[self.name] = self
        return code

    def quiet(self) -> types.CodeType:
        """Return a version with the same branches that does not report its comparisons."""
        return self._version(self._hooks._replace(compares=False))

    def like(self, other: Source) -> types.CodeType:
        """Return a version that reports its branches as another source of this module does."""
        return self._version(other._hooks)

    def untraced(self) -> types.CodeType:
        """Return the rewritten code without anything that reports branches."""
        try:
            code = patch_cache.unpatched_code_of(self.path, self._rewritten, self._makers)
        except Exception:  # Python may reject the rewritten source, but accept the real one
            return self.plain()
        excluded = jit.compiled_functions(self.path, self.plain) | exclusions.functions_in(
            self.name
        )
        return exclusions.restored(code, self.plain(), excluded) if excluded else code

    def _version(self, hooks: Hooks) -> types.CodeType:
        compiled = jit.compiled_functions(self.path, self.plain)
        self._report(compiled, jit.REASON)
        try:
            code = self._patched(hooks)
        except Exception:  # atheris fails in many ways on code that Python accepts
            code = self._partly_patched(hooks)
        if excluded := compiled | exclusions.functions_in(self.name):
            code = exclusions.restored(code, self.plain(), excluded)
        if not sys_monitoring.has_atheris():
            sys_monitoring.watch(code)
        self.codes.append(code)
        return code

    def _patched(self, hooks: Hooks) -> types.CodeType:
        if not sys_monitoring.has_atheris():
            return sys_monitoring.marked(self._rewritten())
        return patch_cache.code_of(self.path, self._rewritten, self._makers, hooks)

    def _partly_patched(self, hooks: Hooks) -> types.CodeType:
        """Return the code without the rewriting, and with as much instrumentation as possible."""
        plain = self.plain()  # a mistake in the source is raised here, as it is in plain Python
        if not sys_monitoring.has_atheris():
            return sys_monitoring.marked(plain)
        functions = exclusions.functions_of(plain)
        failing = {one.co_qualname for one in functions if not patch_cache.can_patch(one, hooks)}

        def hide(code: types.CodeType) -> types.CodeType | None:
            is_failing = code.co_qualname in failing
            return code.replace(co_consts=(*code.co_consts, _PATCHED)) if is_failing else None

        try:
            code = patch_cache.uncached(exclusions.replaced(plain, hide), hooks)
        except Exception:  # as above, but for the code outside functions
            omissions.report("module", [self.name], UNPATCHABLE)
            return plain
        self._report(failing, UNPATCHABLE)
        return exclusions.restored(code, plain, failing)

    def _report(self, functions: set[str], reason: str) -> None:
        omissions.report("function", [f"{self.name}.{name}" for name in sorted(functions)], reason)


sources: Final[dict[str, Source]] = {}
"""The subject's modules that this process has loaded, by name."""
