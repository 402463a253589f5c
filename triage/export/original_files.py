"""Lets an exported test refer to the files of the original tests through variables.

An import statement would not do. pytest also runs files whose names are no identifiers, and files
of the same name in different folders.
"""

from __future__ import annotations

import ast
import dataclasses
import itertools
import pathlib
import unicodedata
from collections.abc import Sequence

from fuzzfarm.harness.failures.meaning import Step, Value
from fuzzfarm.triage.export.examples import ExportedExample, call


def file_of(example: ExportedExample) -> str:
    """Return the path of an example's test file, relative to pytest's root."""
    return example.log.report.test.partition("::")[0]


def path_of(example: ExportedExample) -> pathlib.Path:
    """Return the absolute path of an example's test file."""
    return pathlib.Path(example.site.root, file_of(example))


def with_variables(examples: Sequence[ExportedExample]) -> tuple[list[str], list[ExportedExample]]:
    """Return statements that import the test files, and examples that use their variables."""
    variables: dict[str, str] = {}
    statements = []
    for example in examples:
        if (file := file_of(example)) not in variables:
            variables[file] = f"ORIGINAL_{len(variables) + 1}" if variables else "ORIGINAL"
            imported = call("import_file", [repr(_module_name(example)), f"ROOT / {file!r}"])
            statements.append(f"{variables[file]} = {imported}")
    return statements, [_renamed(example, variables[file_of(example)]) for example in examples]


def _module_name(example: ExportedExample) -> str:
    """Return the full name of a test's module. A site omits the packages of an unusual name."""
    site = example.site
    file = path_of(example)
    if site.module != file.stem:
        return site.module
    packages = itertools.takewhile(lambda folder: (folder / "__init__.py").exists(), file.parents)
    return ".".join(reversed([file.stem, *(folder.name for folder in packages)]))


def _renamed(example: ExportedExample, variable: str) -> ExportedExample:
    site = example.site
    renamer = _Renamer(site.module, variable)
    is_in_file = pathlib.Path(site.file) == path_of(example)
    # A mark that refers to the original one is not valid Python while it has an unusual name.
    marks = (mark.replace(f"[list({site.module}.", f"[list({variable}.") for mark in site.marks)
    renamed = dataclasses.replace(
        site,
        module=variable,
        own_module=variable if is_in_file or site.own_module == site.module else site.own_module,
        owner=variable + site.owner.removeprefix(site.module),
        modules=[name for name in site.modules if name != site.module],
        machine=renamer.source(site.machine) or _own_machine(example, variable),
        marks=[*map(renamer.source, marks)],
    )
    steps = example.steps and tuple(map(renamer.step, example.steps))
    return example._replace(site=renamed, steps=steps)


def _own_machine(example: ExportedExample, variable: str) -> str:
    """Return an expression for a state machine at the top of the test's file, or else ""."""
    if example.site.is_machine:
        tree = ast.parse(path_of(example).read_bytes())
        steps = example.log.report.steps
        for node in tree.body:
            if isinstance(node, ast.ClassDef) and f"state = {node.name}()" in steps:
                return f"{variable}.{node.name}"
    return ""


class _Renamer(ast.NodeTransformer):
    """The replacement of a module's name by a variable, in expressions."""

    def __init__(self, module: str, variable: str) -> None:
        self._module, self._variable = module, variable

    def source(self, text: str) -> str:
        if f"{self._module}." not in text:
            return text
        return ast.unparse(self.visit(ast.parse(text, mode="eval")))

    def step(self, step: Step) -> Step:
        return dataclasses.replace(
            step,
            arguments=tuple(map(self._value, step.arguments)),
            draws=tuple(map(self._value, step.draws)),
        )

    def _value(self, value: Value) -> Value:
        modules = tuple(name for name in value.modules if name != self._module)
        return dataclasses.replace(value, source=self.source(value.source), modules=modules)

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        # Python normalizes identifiers, but file names may have separate accents.
        if ast.unparse(node.value) == unicodedata.normalize("NFKC", self._module):
            return ast.Attribute(ast.Name(self._variable), node.attr)
        return self.generic_visit(node)
