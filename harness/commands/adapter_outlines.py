"""Writes the outline of a Python adapter for a target or a kit: `fuzz new TARGET [--for CODE]`."""

from __future__ import annotations

import ast
import importlib.resources
import pathlib
import re
import textwrap
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.discovery.registry import Found
from fuzzfarm.targets.frontends.pyfunction import names, naming
from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.source.scopes import Function
from fuzzfarm.targets.toolkit.references import load

_MOST_METHODS: Final = 30
_WIDTH: Final = 100
_EXAMPLE: Final = re.compile(r"(?m)^ +# .*(?:mylib\.|self\.node\.).*\n")
_FIRST_GAP: Final = re.compile(r"(?ms)^(def|class) .*?^( +)(?=raise NotImplementedError)")
"""A definition up to the first statement that the user has to replace."""


def write(target: Found, package: pathlib.Path, code: str | None) -> tuple[pathlib.Path, list[str]]:
    """Write the outline, and return its file with what it defines. `code` is `MODULE:NAME`.

    Raise FarmError if the file already exists, or if there is no such code.
    """
    file = package / f"{target.name}_adapter.py"
    if file.exists():
        raise FarmError(f"{file} already exists: edit it, or remove it")
    text = _outline(target)
    if code is not None:
        text = _for_code(text, _importable(code))
    package.mkdir(parents=True, exist_ok=True)
    file.write_text(text, encoding="utf-8")
    return file, re.findall(r"(?m)^(?:def|class) (\w+)", text)


def _outline(target: Found) -> str:
    if target.is_kit:
        kit = load(f"{target.module}:TARGET")
        summary = f"Adapts code for the kit {target.name}. The packages that it imports are fuzzed."
        return f'"""{summary}"""\n\n# import mylib\n\n\n{kit.outline()}\n'
    templates = importlib.resources.files("fuzzfarm.harness.commands") / "templates" / "adapters"
    return (templates / f"{target.name}.py.txt").read_text(encoding="utf-8")


def _importable(code: str) -> Name:
    """Return the name under which an adapter can import some code."""
    name = names.required(code, "--for ")
    if name.pin:
        raise FarmError(f"--for {code}: an adapter imports the installed code: remove the pin")
    root = user_code.project_root()
    if not name.module.endswith(".py") and not locating.find(
        name.module, locating.search_folders()
    ):
        # A worker names a file in another folder by its module alone.
        files = Inventory(root).files()
        found = [file for file in files if locating.module_of_file(file)[0] == name.module]
        if len(found) == 1:
            name = Name(str(found[0]), name.qualname)
    folders: list[str] = []
    name = naming.located(name, folders, may_be_target=False)
    parts = pathlib.PurePath(*folders).parts
    if not all(map(str.isidentifier, parts)):
        raise FarmError(
            f"--for {code}: an adapter cannot import from {folders[0]}: install that code, or "
            "move it into the project"
        )
    return Name(".".join((*parts, name.module)), name.qualname)


def _for_code(outline: str, name: Name) -> str:
    """Return an outline that imports the code, and has its signatures in place of the examples."""
    node = _definition(name)
    outline = _EXAMPLE.sub("", outline).replace("# import mylib", f"import {name.module}")
    keyword = "class" if isinstance(node, ast.ClassDef) else "def"
    has_same_kind = f"\n{keyword} " in outline
    signatures = [*_signatures(f"{name.module}.{name.qualname}", node)]

    def with_signatures(gap: re.Match[str]) -> str:
        if has_same_kind and gap[1] != keyword:
            return gap[0]
        width = _WIDTH - len(f"{gap[2]}# ")
        wrapped = (textwrap.wrap(text, width, subsequent_indent="    ") for text in signatures)
        return gap[0] + "".join(f"# {line}\n{gap[2]}" for lines in wrapped for line in lines)

    return _FIRST_GAP.sub(with_signatures, outline)


def _definition(name: Name) -> ast.AST | None:
    """Return the code's definition, if its source shows one. The code is not imported."""
    folders = locating.search_folders()
    module = locating.find(name.module, folders)
    first, *rest = name.qualname.split(".")
    found = module and Sources(folders).lookup(module, first)
    node = found.node if found else None
    for part in rest:
        members = node.body if isinstance(node, ast.ClassDef) else []
        node = next((each for each in members if getattr(each, "name", "") == part), None)
    return node


def _signatures(dotted: str, node: ast.AST | None) -> Iterator[str]:
    """Yield the signature of a function, or those of a class and of its public methods."""
    if not isinstance(node, ast.ClassDef):
        yield _signature(dotted, node)
        return
    methods = {each.name: each for each in node.body if isinstance(each, Function)}
    yield _signature(dotted, methods.get("__init__")).removesuffix(" -> None")
    public = [name for name in methods if not name.startswith("_")]
    yield from (_signature(f"  .{name}", methods[name]) for name in public[:_MOST_METHODS])
    if public[_MOST_METHODS:]:
        yield f"  and {', '.join(public[_MOST_METHODS:])}"


def _signature(label: str, node: ast.AST | None) -> str:
    if not isinstance(node, Function):
        return f"{label}(...)"
    parameters = re.sub(r"^(self|cls)\b(, )?", "", ast.unparse(node.args))
    result = f" -> {ast.unparse(node.returns)}" if node.returns else ""
    remark = ", which is async" if isinstance(node, ast.AsyncFunctionDef) else ""
    return f"{label}({parameters}){result}{remark}"
