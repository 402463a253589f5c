"""Lists the edits that can be made to a project."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, NamedTuple

from fuzzfarm.harness.tests.verdicts.layouts.project import (
    Caller,
    Function,
    Layout,
    Module,
    Project,
)

MODULE_NAMES = (
    "lab.core",
    "lab.words",
    "lab.parts.text",
    "lab._impl",
    "lab.script",
    "lab.t_test",
    "lab.samples.x",
    "lab.main",
    "lab.cli",
)
MAX_FUNCTIONS = 4


class Edit(NamedTuple):
    text: str
    weight: int
    """The relative frequency with which the state machine chooses the edit."""
    result: Project


def possible_edits(project: Project, base: Project) -> Iterator[Edit]:
    """Yield every edit. A broken module is only ever repaired."""
    for number, module in project.modules.items():
        if module.is_broken:
            repaired = _with_module(project, number, is_broken=False)
            yield Edit(f"repair the import in {module.name}", 200, repaired)
            continue
        is_on_base = number in base.modules and base.modules[number].name == module.name
        # Two broken modules may be most of the package, for which there is no verdict.
        if is_on_base and not project.broken_modules:
            broken = _with_module(project, number, is_broken=True)
            yield Edit(f"break an import in {module.name}", 2 if module.is_exported else 6, broken)
        yield from _module_edits(project, number)
        for function in project.functions_in(number):
            yield from _function_edits(project, function)
    if not project.has_application:
        yield Edit("add an application", 4, replace(project, has_application=True))
    elif project.has_application_bug:
        yield Edit("fix the application", 20, replace(project, has_application_bug=False))
    else:
        yield Edit("add a bug to the application", 40, replace(project, has_application_bug=True))


def _module_edits(project: Project, number: int) -> Iterator[Edit]:
    module = project.modules[number]
    taken = {other.name for other in project.modules.values()}
    for name in MODULE_NAMES:
        # A private module is always re-exported, because nothing would reach its bugs otherwise.
        if name not in taken and (module.is_exported or Module(name).is_public):
            yield Edit(f"move {module.name} to {name}", 2, _with_module(project, number, name=name))
    if module.is_public:
        verb = "stop re-exporting" if module.is_exported else "re-export"
        toggled = _with_module(project, number, is_exported=not module.is_exported)
        yield Edit(f"{verb} {module.name}", 3, toggled)
    for layout in Layout:
        if layout is not module.layout:
            rearranged = _with_module(project, number, layout=layout)
            yield Edit(f"{module.name} now {layout.value}", 2, rearranged)
    if len(project.functions) < MAX_FUNCTIONS:
        new = project.next_number
        functions = {**project.functions, new: Function(f"measure{new}", number)}
        extended = replace(project, functions=functions, next_number=new + 1)
        yield Edit(f"add measure{new} to {module.name}", 4, extended)


def _function_edits(project: Project, number: int) -> Iterator[Edit]:
    function = project.functions[number]
    name = function.name

    def edit(text: str, weight: int, **changes: Any) -> Edit:
        functions = {**project.functions, number: replace(function, **changes)}
        return Edit(text, weight, replace(project, functions=functions))

    if function.has_bug:
        yield edit(f"fix {name}", 30, has_bug=False)
    else:
        # A second bug would often hide that a command has missed the first.
        yield edit(f"add a bug to {name}", 8 if project.bugs else 60, has_bug=True)
    yield edit(f"reword {name}", 4, is_reworded=not function.is_reworded)
    yield edit(f"change the results of {name}", 3, offset=function.offset + 1)
    other_name = f"weigh{number}" if name.startswith("measure") else f"measure{number}"
    yield edit(f"rename {name} to {other_name}", 5, name=other_name)
    for keyword in ("", "extra", "margin"):
        if keyword != function.keyword:
            yield edit(f"set the keyword of {name} to {keyword or 'none'}", 2, keyword=keyword)
    for caller in Caller:
        if caller not in function.callers:
            yield edit(f"add {caller.value} for {name}", 3, callers=function.callers | {caller})
    # Removing a Hypothesis test or an entry needs the setting `ignore`, which the model lacks.
    if function.callers <= {Caller.TEST} and len(project.functions) > 1:
        yield Edit(f"remove {name}", 3, _without_function(project, number))


def _with_module(project: Project, number: int, **changes: Any) -> Project:
    changed = replace(project.modules[number], **changes)
    return replace(project, modules={**project.modules, number: changed})


def _without_function(project: Project, number: int) -> Project:
    """Remove a function, and its module if that has no other."""
    functions = {key: value for key, value in project.functions.items() if key != number}
    modules = {left.module: project.modules[left.module] for left in functions.values()}
    return replace(project, modules=modules, functions=functions)
