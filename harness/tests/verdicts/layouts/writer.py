"""Writes a version of the project as files."""

from __future__ import annotations

import pathlib
import shutil
import textwrap

from fuzzfarm.harness.tests.verdicts.layouts.project import (
    PACKAGE,
    STABLE_FUNCTION,
    Caller,
    Function,
    Layout,
    Project,
)

_TEST = """from {module} import {name}


def test_short_text():
    assert {name}("a") > 0
"""
_PROPERTY = """from hypothesis import given, strategies

from {module} import {name}


@given(strategies.text())
def test_is_never_negative(text):
    assert {name}(text) >= 0
"""
_APPLICATION = """import json

_TEXT = {"name": "text", "in": "path", "required": True, "schema": {"type": "string"}}
_GET = {"parameters": [_TEXT], "responses": {"200": {"description": "the length"}}}
_DOCUMENT = {
    "openapi": "3.0.3",
    "info": {"title": "lab", "version": "1"},
    "paths": {"/length/{text}": {"get": _GET}},
}


def app(environ, start_response):
    path = environ["PATH_INFO"]
    status, value = "404 Not Found", None
    if environ["REQUEST_METHOD"] != "GET":
        status = "405 Method Not Allowed"
    elif path == "/openapi.json":
        status, value = "200 OK", _DOCUMENT
    elif path.startswith("/length/"):
        status, value = "200 OK", RESULT
    start_response(status, [("Content-Type", "application/json"), ("Allow", "GET")])
    return [json.dumps(value).encode()]
"""


def write(project: Project, folder: pathlib.Path) -> None:
    """Replace the code and the settings in a folder."""
    for name in (PACKAGE, f"_{PACKAGE}", "tests"):
        shutil.rmtree(folder / name, ignore_errors=True)
    for name, source in _sources(project).items():
        file = pathlib.Path(*name.split(".")).with_suffix(".py")
        (folder / file.parent).mkdir(parents=True, exist_ok=True)
        (folder / file).write_text(source)
        for package in file.parents[:-1]:
            (folder / package / "__init__.py").touch()
    settings = f'[project]\nname = "{PACKAGE}"\nversion = "1"\n'
    for number, function in project.functions.items():
        if Caller.ENTRY in function.callers:
            settings += f'\n[[tool.fuzzfarm.functions]]\nname = "{project.public_name(number)}"\n'
    (folder / "pyproject.toml").write_text(settings)


def _sources(project: Project) -> dict[str, str]:
    """Return the source of each module by its dotted name."""
    sources = {}
    exports = ""
    for number, module in project.modules.items():
        sources |= _module_sources(project, number)
        if module.is_exported:
            for function in project.functions_in(number).values():
                exports += f"from {module.name} import {function.name}\n"
    stable = f"def {STABLE_FUNCTION}(text: str) -> int:\n    return len(text)\n"
    sources[f"{PACKAGE}.__init__"] = f"{exports}\n\n{stable}"
    for number, function in project.functions.items():
        owner, name = project.public_name(number).split(":")
        if Caller.TEST in function.callers:
            sources[f"tests.test_example{number}"] = _TEST.format(module=owner, name=name)
        if Caller.PROPERTY in function.callers:
            sources[f"tests.test_property{number}"] = _PROPERTY.format(module=owner, name=name)
    if project.has_application:
        result = "path.application_bug()" if project.has_application_bug else "len(path)"
        sources[f"{PACKAGE}.web"] = _APPLICATION.replace("RESULT", result)
    return sources


def _module_sources(project: Project, number: int) -> dict[str, str]:
    module, functions = project.modules[number], project.functions_in(number)
    code = "\n\n".join(_definition(*item) for item in functions.items())
    if module.layout is Layout.GUARDED:
        guarded = textwrap.indent(code, "    ")
        code = f"from typing import TYPE_CHECKING\n\nif not TYPE_CHECKING:\n{guarded}"
    if module.is_broken:
        code = f"from os import no_such_name\n{code}"
    sources = {module.implementation: code}
    if module.layout is Layout.IMPORTED:
        names = [function.name for function in functions.values()]
        imports = f"from {module.implementation} import {', '.join(names)}"
        sources[module.name] = f"{imports}\n\n__all__ = {names}\n"
    elif module.layout is Layout.WRAPPED:
        wrappers = "\n\n".join(map(_wrapper, functions.values()))
        sources[module.name] = f"import {module.implementation} as _inner\n\n\n{wrappers}"
    return sources


def _signature(function: Function) -> str:
    keyword = f", *, {function.keyword}: bool = False" if function.keyword else ""
    return f"def {function.name}(text: str{keyword}) -> int:\n"


def _definition(number: int, function: Function) -> str:
    # The attribute keeps the crash IDs of two bugs apart, and the key shows in the title.
    bug = ""
    if function.has_bug:
        bug = f"    if len(text) > 1:\n        {{}}['bug{number}'].bug{number}()\n"
    terms = [f"{number} * len(text)", str(function.offset)]
    if function.keyword:
        terms.append(f"bool({function.keyword})")
    if function.is_reworded:
        terms.reverse()
    return f"{_signature(function)}{bug}    return {' + '.join(terms)}\n"


def _wrapper(function: Function) -> str:
    keyword = f", {function.keyword}={function.keyword}" if function.keyword else ""
    return f"{_signature(function)}    return _inner.{function.name}(text{keyword})\n"
