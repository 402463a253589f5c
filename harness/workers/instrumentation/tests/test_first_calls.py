"""The code under test cannot distinguish the first call of a function from later ones."""

from __future__ import annotations

import argparse
import asyncio
import dis
import inspect
import itertools
import pickle
import sys
import textwrap
import traceback
import types
from concurrent.futures import ThreadPoolExecutor

import pytest

from fuzzfarm.harness.failures.failure import from_death
from fuzzfarm.harness.tests.instrumented import python, write
from fuzzfarm.harness.workers.instrumentation import (
    branch_counts,
    import_hook,
    patch_cache,
    string_hooks,
    variants,
)
from fuzzfarm.targets.support.libraries import atheris_internals

pytest.importorskip("atheris")
HOOKS = patch_cache.Hooks(counts=True, compares=False)
numbers = itertools.count()


@pytest.fixture(autouse=True)
def _own_sources(monkeypatch):
    monkeypatch.setattr(variants, "sources", {})
    yield
    branch_counts.begin()


def load(text: str, *, is_instrumented: bool = True) -> types.SimpleNamespace:
    """Import a module with this text, under a unique file name."""
    path = f"/nowhere/first{next(numbers)}.py"
    code = compile(textwrap.dedent(text), path, "exec", dont_inherit=True)
    names = {"__name__": "subject"}
    exec(
        variants.SubjectModule("subject", path, code).instrument(HOOKS)
        if is_instrumented
        else code,
        names,
    )
    return types.SimpleNamespace(**names)


MANY = ", ".join(f"a{number}=0" for number in range(300))
CALLS = {
    "every kind of parameter": """
        def take(a, b=2, /, c=3, *more, d, e=5, **named):
            return (lambda: (a, d, more))(), b, c, e, named
        def result():
            return take(1, 2, 3, 4, d=6, a=7, func=8, self=9)
    """,
    "many parameters and constants": f"""
        def take({MANY}):
            {"; ".join(f"a0 += {1000 + number}" for number in range(300))}
            return a0, a299
        def result():
            return take(a299=1)
    """,
    "super and a private name": """
        class Base:
            def name(self): return "base"
        class Child(Base):
            __own = "own"
            def name(self, *, __key=1): return super().name(), self.__own, __key, lambda: self
        def result():
            return Child().name()[:3]
    """,
    "a generator that is sent a value": """
        def echo(first):
            yield (yield first)
        def result():
            running = echo(1)
            return type(running).__name__, running.__name__, next(running), running.send(2)
    """,
    "coroutines and an asynchronous generator": """
        import asyncio, types
        @types.coroutine
        def pause():
            yield
        async def count():
            await pause()
            yield 1
        async def collect():
            return [number async for number in count()]
        def result():
            return asyncio.run(collect())
    """,
    "the caller's frames": """
        import inspect, sys, warnings
        def callers():
            with warnings.catch_warnings(record=True) as caught:
                warnings.simplefilter("always")
                warnings.warn("old", stacklevel=2)
            names = [frame.function for frame in inspect.stack(0)[:3]]
            return names, dict(sys._getframe(1).f_locals), caught[0].lineno
        def result(mark=1):
            return callers()
    """,
    "copies with other globals, constants or names": """
        import types
        VALUE = 1
        def template():
            return VALUE, "constant"
        def result():
            code = template.__code__
            constants = tuple("edited" if one == "constant" else one for one in code.co_consts)
            edited = types.FunctionType(code.replace(co_consts=constants), globals())
            return types.FunctionType(code, {"VALUE": 2})(), edited(), template()
    """,
    "lambdas in a table and calls during the import": """
        def factor(number):
            return lambda other: number * other
        TABLE = [lambda: 1, lambda: 2, *(factor(number) for number in range(50))]
        def result():
            return TABLE[0](), TABLE[1](), TABLE[-1](2)
    """,
    "recursion close to the limit": """
        import inspect, sys
        def leaf():
            return "reached"
        def descend(depth):
            return descend(depth - 1) if depth else leaf()
        def result():
            return descend(sys.getrecursionlimit() - len(inspect.stack(0)) - 150)
    """,
}


@pytest.mark.parametrize("name", CALLS)
def test_the_first_call_has_the_result_of_the_plain_code(name):
    def called(subject):
        return subject.result()

    subject = load(CALLS[name])
    assert called(subject) == called(load(CALLS[name], is_instrumented=False)) == called(subject)


def test_a_function_that_has_not_run_looks_like_the_plain_one():
    text = '''
        def usual(a, /, b: int = 1, *c, d, **e):
            """Describe it."""
            return len("word")
        def generator(): yield
        async def coroutine(): pass
        async def stream(): yield
    '''

    def traits(function):
        code = function.__code__
        kinds = inspect.isgeneratorfunction, inspect.iscoroutinefunction, inspect.isasyncgenfunction
        words = {step.argval for step in dis.get_instructions(code)} & {"len", "word"}
        last_line = max(line or 0 for *_, line in code.co_lines())
        described = inspect.signature(function), function.__doc__, code.co_firstlineno
        return [kind(function) for kind in kinds], described, words, last_line

    subject, plain = load(text), load(text, is_instrumented=False)
    for name in ("usual", "generator", "coroutine", "stream"):
        assert traits(getattr(subject, name)) == traits(getattr(plain, name))
    constants = subject.usual.__code__.co_consts
    assert pickle.loads(pickle.dumps(constants)) == constants
    assert asyncio.run(subject.coroutine()) is None


FAILING = """
    def inner(number):
        if number:
            raise KeyError(number)
    def outer(number):
        return inner(number)
"""


def test_the_first_call_has_the_same_traceback_and_coverage():
    subject, seen = load(FAILING), []
    branch_counts.begin()
    for _ in range(2 * variants.SLOW_CALLS):
        branch_counts.clear()
        with pytest.raises(KeyError) as caught:
            subject.outer(1)
        frames = [(frame.name, frame.lineno) for frame in traceback.extract_tb(caught.tb)[1:]]
        seen.append((frames, branch_counts.copy()))
    assert seen == [([("outer", 6), ("inner", 4)], b"\1\1\1")] * len(seen)
    assert variants.plain_code(subject.outer.__code__) is subject.outer.__code__, "it has no stub"


@pytest.mark.parametrize("number", [0, 1])
def test_a_profiler_sees_balanced_calls_and_nothing_of_the_patching(number):
    subject, events, files = load(FAILING), [], set()

    def profile(frame, event, _argument):
        files.add(frame.f_code.co_filename)
        if frame.f_globals["__name__"] == "subject" and event in ("call", "return"):
            events.append(event)

    sys.setprofile(profile)
    try:
        subject.outer(number)
    except KeyError:
        assert number
    finally:
        sys.setprofile(None)
    assert events.count("call") == events.count("return") > 0
    assert not {atheris_internals.__file__, patch_cache.__file__} & files


def test_threads_may_make_first_calls_at_once():
    body = "".join(f"    if n == {number}: return {number}\n" for number in range(30))
    subject = load("".join(f"def pick{number}(n):\n{body}" for number in range(8)))
    picks = [getattr(subject, f"pick{number}") for number in range(8)]
    with ThreadPoolExecutor(4) as pool:
        results = list(pool.map(lambda pick: pick(29), picks * 2))
    assert results == [29] * 16
    assert all(function.code for function in variants.sources["subject"].functions)


def test_a_function_runs_plainly_while_there_is_no_memory_to_patch_it(monkeypatch):
    def exhausted(*_arguments):
        raise MemoryError

    subject = load("def double(number): return 2 * number")
    [function] = variants.sources["subject"].functions
    with monkeypatch.context() as patches:
        patches.setattr(patch_cache, "patched", exhausted)
        assert (subject.double(1), function.code) == (2, None)
    assert subject.double(2) == 4
    assert function.code not in (None, function.plain)


def test_the_branches_of_code_that_has_not_run_are_counted_as_atheris_would():
    path = argparse.__file__
    source = variants.SubjectModule("subject", path, import_hook.plain_code("argparse", path))
    source.instrument(HOOKS)
    codes = [code for function in source.functions[:60] for code in function.plain_codes()]
    exact = sum(patch_cache._cached_patch(code, HOOKS).branches for code in codes)
    assert sum(map(atheris_internals.count_branches, codes)) == pytest.approx(exact, rel=0.02)
    assert variants.total_branches() > exact > 200


@pytest.mark.integration
@pytest.mark.core
def test_patching_may_use_instrumented_modules_and_leaves_no_coverage_in_them(tmp_path):
    farm = write(tmp_path, {"toy.py": "def sign(text): return 1 if text.startswith('+') else -1"})
    script = """
        import sys
        from fuzzfarm.harness.workers.instrumentation import branch_counts, code_cache, import_hook
        from fuzzfarm.harness.workers.instrumentation import patch_cache, preloaded, string_hooks
        code_cache.folder = code_cache.portable_folder = lambda: None
        names = ["toy", "ast", "contextlib", "dis"]
        import_hook.install(names, string_hooks.rewritten, patch_cache.Hooks(True, False))
        preloaded.instrument_all()
        import ast, toy
        ast.NodeTransformer().visit(ast.parse("x"))
        branch_counts.begin()
        print(toy.sign("+1"), sum(branch_counts.copy()))
        branch_counts.clear()
        print(toy.sign("+1"), sum(branch_counts.copy()))
    """
    first, second = python(script, farm.project).splitlines()
    assert first == second in ("1 2", "1 3")  # the versions of Python join the branches differently


def test_a_fatal_signal_in_a_first_call_has_the_frames_of_a_later_one(tmp_path):
    code = """
        import faulthandler
        def inner(file):
            faulthandler.dump_traceback(file, all_threads=False)
        def outer(file):
            inner(file)
    """
    subject, deaths = load(code), []
    for name in ("first", "later"):
        with (tmp_path / name).open("w") as file:
            subject.outer(file)
        deaths.append(from_death("SIGSEGV", (tmp_path / name).read_text()).frames[-3:])
        variants.find_holders()
    first, later = deaths
    assert [frame.function for frame in later[1:]] == ["outer", "inner"]
    assert first in (later, later[-1:]), "since Python 3.13, faulthandler stops at a stub"


def test_the_string_tests_of_a_method_are_reported_from_its_first_call(tmp_path):
    path = tmp_path / "subject.py"
    path.write_text("class Reader:\n    def read(self, text):\n        return '--' in text\n")
    plain, names, asked = import_hook.plain_code("subject", str(path)), {}, []
    exec(
        variants.SubjectModule("subject", str(path), plain, string_hooks.rewritten).instrument(
            HOOKS
        ),
        names,
    )
    string_hooks.answer(lambda *operands: asked.append(operands))
    try:
        names["Reader"]().read("text")
    finally:
        string_hooks.answer()
    assert asked == [("--", "text")]


def test_a_large_import_neither_searches_the_heap_nor_patches_what_only_it_calls(monkeypatch):
    text = """
        def twice(number): return 2 * number
        def adder(step): return lambda number: number + step
        TABLE = [adder(twice(number)) for number in range(1000)]
    """
    module, path = types.ModuleType("subject"), f"/nowhere/first{next(numbers)}.py"
    source = variants.SubjectModule("subject", path, compile(textwrap.dedent(text), path, "exec"))
    monkeypatch.setitem(sys.modules, "subject", module)
    monkeypatch.setattr("gc.get_referrers", lambda _: pytest.fail("the heap was searched"))
    variants.sources.update({f"part{number}": source for number in range(50)})
    with variants.importing():
        exec(source.instrument(HOOKS), vars(module))
    twice, adder = source.functions
    assert (twice.code, module.adder.__code__) == (None, adder.code)
    assert module.twice(2) == 4
    assert module.twice.__code__ is twice.code
