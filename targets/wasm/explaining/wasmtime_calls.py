"""Writes a story, or a wrong verdict, as calls to wasmtime."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Rejects, Returns, Source
from fuzzfarm.targets.wasm.explaining import engine_values, layout, stories
from fuzzfarm.targets.wasm.explaining.stories import CALL, DESCRIBED, START, Difference, Step
from fuzzfarm.targets.wasm.inputs.module import TYPE_NAMES
from fuzzfarm.targets.wasm.interface import FAILED, HOST, Budget, CallOutcome
from fuzzfarm.targets.wasm.reference.exports import BOXED, REFUSED
from fuzzfarm.targets.wasm.reference.validator import Checked
from fuzzfarm.targets.wasm.subjects.wasmtime import TRAP_KINDS

_COMPILE: Final = "wasmtime.Module(engine, module)"
WAYS: Final = {
    "validate": "wasmtime.Module.validate(engine, module)",
    "compile": _COMPILE,
    "deserialize": f"wasmtime.Module.deserialize(engine, {_COMPILE}.serialize())",
}
METHODS: Final = {
    START: "Instance",
    CALL: "Func",
    DESCRIBED: "Module.exports",
    **{"memory": "Memory.read", "read": "Memory.read", "write": "Memory.write"},
    **{"grow": "Memory.grow", "value": "Global.value", "get": "Global.value"},
    **{"set": "Global.set_value", "table_size": "Table.size", "element": "Table.get"},
    **{"put": "Table.set", "fill": "Table.grow"},
}
"""The part of wasmtime's API that performs each step."""
_DEFINITIONS: Final = (
    """def accepts(load):
    try:
        load()
    except wasmtime.WasmtimeError:
        return False
    return True""",
    """def trap_code(run):
    with pytest.raises(wasmtime.Trap) as raised:
        run()
    return raised.value.trap_code""",
    """def log(level, _start, _size):
    if level < 0:
        raise LookupError("no such level")""",
)
_HOSTS: Final = {
    "log": "log",
    "db_query": "lambda a, b: (a * 31 + b + 2**31) % 2**32 - 2**31",
    "env": "lambda a, b: a ^ b",
    "http_fetch": "lambda a, _: (a + 1 + 2**63) % 2**64 - 2**63",
    "turn": "lambda *values: list(values[::-1])",
    "keep": "lambda value: value",
}
"""The functions of `interface.host_call`, for signed numbers."""
_TYPE_FIELDS: Final = (
    'tuple("".join(letters[str(one)] for one in row) for row in (kind.params, kind.results))',
    "(letters[str(kind.element)], kind.limits.min, kind.limits.max)",
    "(kind.limits.min, kind.limits.max)",
    "(letters[str(kind.content)], kind.mutable)",
)
"""The expression that describes the type of a function, a table, a memory and a global."""
_ERROR: Final = "wasmtime.WasmtimeError"
_INSTANCE: Final = "wasmtime.Instance(store, wasmtime.Module(engine, module), {})"


def loading(data: bytes) -> scripts.Setting:
    """Return the code that defines `module` and `engine`."""
    statements = [layout.assignment("module", data), "engine = wasmtime.Engine()"]
    return scripts.Setting(["import wasmtime"], statements, _DEFINITIONS, _suppressing(_ERROR))


def script(found: Difference) -> scripts.Script:
    """Return the script whose last step has the wrong outcome."""
    story = found.story
    checked = found.checked
    step = found.step
    owed = found.outcomes[-1]
    hosts = [*_imports(checked)]
    instance = _INSTANCE.format("imports" if hosts else "[]")
    statements = [layout.assignment("module", story.data), *_store(story.budget)]
    if hosts:
        statements.append("\n".join(["imports = [", *scripts.indented(hosts), "]"]))
    if step.method not in (START, DESCRIBED):
        statements.append(f"exports = {instance}.exports(store)")
    if story.budget.epoch:
        statements.append("engine.increment_epoch()")
    setting = dataclasses.replace(loading(story.data), statements=statements)
    for earlier, outcome in zip(story.steps[:-1], found.outcomes[1:], strict=False):
        code = _code(earlier, checked)
        if outcome.kind != "values":
            code = writing.unless_rejected(_ending_with(setting, outcome), code)
        setting = setting.extended(statements=[code])
    code = instance if step.method == START else _code(step, checked)
    if BOXED in found.actual.values and owed.values != (None,):  # a box equals its content
        return writing.script(setting, code, Holds(f"not isinstance({code}, wasmtime.Val)"))
    if owed.kind == "values":
        return _returning(setting, code, stories.letters_of(step, checked), owed.values)
    if owed.kind in TRAP_KINDS.values() and found.actual.trapped:
        name = next(name for name, kind in TRAP_KINDS.items() if kind == owed.kind)
        trap_code = Returns((Source(f"wasmtime.TrapCode.{name}"),))
        return writing.script(setting, f"trap_code(lambda: {code})", trap_code, [code])
    return writing.script(_ending_with(setting, owed), code, Rejects())


def _ending_with(setting: scripts.Setting, failure: CallOutcome) -> scripts.Setting:
    """Return a setting in which only the exception for a failed step counts as a rejection."""
    errors = "wasmtime.Trap"
    if failure.kind == FAILED:  # the host function `log` has raised it
        errors = "LookupError"
    elif failure == REFUSED:
        errors = f"{_ERROR}, IndexError"
    return dataclasses.replace(setting, rejecting=_suppressing(errors))


def _suppressing(errors: str) -> str:
    return f"contextlib.suppress({errors})"


def _returning(
    setting: scripts.Setting, code: str, letters: str, values: tuple[object, ...]
) -> scripts.Script:
    if not values:
        return writing.script(setting, code, Answers())
    if len(values) == 1:
        return writing.script(setting, code, Holds(engine_values.condition(code, letters, *values)))
    condition = engine_values.conditions("result", letters, values)
    return writing.script(setting, {"result": code}, Holds(condition))


def _store(budget: Budget) -> Iterator[str]:
    if budget.fuel is None and not budget.epoch:
        yield "engine = wasmtime.Engine()"
    else:
        yield "config = wasmtime.Config()"
        yield f"config.{'epoch_interruption' if budget.epoch else 'consume_fuel'} = True"
        yield "engine = wasmtime.Engine(config)"
    yield "store = wasmtime.Store(engine)"
    if budget.fuel is not None:
        yield f"store.set_fuel({budget.fuel})"
    if budget.epoch:
        yield "store.set_epoch_deadline(1)"
    if budget.memory_bytes is not None:
        limits = f"memory_size={budget.memory_bytes}, table_elements={budget.table_elements}"
        yield f"store.set_limits({limits})"


def _imports(checked: Checked) -> Iterator[str]:
    for item in checked.module.imports:
        signature = HOST[item.module, item.name]
        params, results = (
            ", ".join(f"wasmtime.ValType.{TYPE_NAMES[letter]}()" for letter in letters)
            for letters in (signature.params, signature.results)
        )
        kind = f"wasmtime.FuncType([{params}], [{results}])"
        yield f"wasmtime.Func(store, {kind}, {_HOSTS[item.name]}),"


def _code(step: Step, checked: Checked) -> str:
    params, results = stories.types_of(step, checked)
    if step.method == DESCRIBED:
        return _description(step, checked)
    arguments = [*map(literal, step.arguments)]
    if step.method == CALL:
        arguments = [*map(engine_values.written, params, step.arguments)]
    elif step.method in ("set", "put", "fill"):
        arguments[-1] = engine_values.written(results, step.arguments[-1])
    callee = f"exports[{literal(step.name)}]"
    if step.method != CALL:
        _class, _, method = METHODS[step.method].partition(".")
        callee += f".{method}"
    return f"{callee}({', '.join(['store', *arguments])})"


def _description(step: Step, checked: Checked) -> str:
    """Return the expression for an export's type, in the format of `exports.described`."""
    index = [export.name for export in checked.module.exports].index(step.name)
    letters = literal({name: letter for letter, name in TYPE_NAMES.items()} | {"anyref": "x"})
    fields = _TYPE_FIELDS[checked.module.exports[index].kind]
    kind = f"wasmtime.Module(engine, module).exports[{index}].type"
    return f"(lambda kind, letters: {fields})({kind}, {letters})"
