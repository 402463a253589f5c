"""Recognizes web applications on the command line and in a project, without importing them."""

from __future__ import annotations

import ast
import itertools
import pathlib
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.ignored import is_ignored
from fuzzfarm.targets.discovery.own_code import Options
from fuzzfarm.targets.discovery.project_code import is_project
from fuzzfarm.targets.discovery.server_subjects import APPLICATION
from fuzzfarm.targets.frontends.pyfunction import names
from fuzzfarm.targets.frontends.pyfunction.definitions import MAX_STEPS, Definition, Sources
from fuzzfarm.targets.support.inventory import roles
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.inventory.signs import WEB_FRAMEWORKS, Signs, is_gateway
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.source.scopes import Function
from fuzzfarm.targets.support.user_code import project_root

_MAKERS: Final = re.compile(
    r"FastAPI|(?:API)?Flask|Starlette|Litestar|Quart|Bottle|Sanic|(?:Flask|Async)App"
    r"|get_[aw]sgi_application|make_wsgi_app"
)
"""The callables that make an application, which count even if they are not installed."""
_USUAL: Final = re.compile(r"(?i)(?:^|_)(?:app|application|api|asgi|wsgi)$")
_MAY_DEFINE: Final = re.compile(
    rf"(?m){_MAKERS.pattern}|start_response|\(_?environ\b|\b_?receive\b|^\w*(?:app|api)\w* *[:=]"
)
"""The words without which a module is not worth parsing."""
_MOST_FILES: Final = 200


def recognize(text: str, _options: Options) -> list[str]:
    """Return the selection if the text names an application, or a factory as `MODULE:NAME()`."""
    name = names.parse(text.removesuffix("()"))
    if name is None or name.pin:
        return []
    module_name = name.module
    if module_name.endswith(".py") and pathlib.Path(module_name).is_file():
        module_name = locating.module_of_file(pathlib.Path(module_name))[0]
    whole = f"{module_name}:{text.rpartition(':')[2]}"
    is_declared = any(it.app == whole for it in attached_servers.entries().values())
    folders = locating.search_folders()
    module, sources = locating.find(module_name, folders), Sources(folders)
    if is_declared or (module and text.endswith("()")):
        return [_selection(whole)]
    found = module and sources.lookup(module, name.qualname)
    if found and (_is_application(sources, found) or _is_named_like_one(found, name.qualname)):
        return [_selection(whole)]
    return []


def own_applications() -> dict[str, str]:
    """Return the selection for each of the project's applications that has no entry, by name."""
    entries = [entry for entry in attached_servers.entries().values() if entry.target == "api"]
    # A server with a command or an address most likely serves the project's application.
    if not is_project(project_root()) or not all(entry.app for entry in entries):
        return {}
    configured = {entry.app.partition(":")[0].partition(".")[0] for entry in entries}
    inventory, folders = Inventory(project_root()), locating.search_folders()
    found: list[str] = []
    for package in inventory.code:
        top = package.name.partition(".")[0]
        is_auxiliary = roles.names_tool(top) or roles.names_tests(top)
        if top in configured or (is_auxiliary and package not in inventory.public_packages):
            continue
        own: dict[str, str] = {}
        for name, file in package.modules.items():
            if package.entry(file).role is roles.Role.TEST or is_ignored(file):
                continue
            module = _MAY_DEFINE.search(package.signs(file).text) and locating.find(name, folders)
            # The last one of a module usually wraps or mounts the others.
            if module and (defined := [*_defined_in(Sources(folders), module)]):
                own[name] = f"{name}:{max(reversed(defined), key=_is_object)}"
        # Django offers each project through both interfaces.
        twins = {f"{name[:-4]}asgi" for name in own if name.endswith("wsgi")}
        found += (text for name, text in own.items() if name not in twins)
    if entries or any(map(_is_object, found)):  # a factory has made these
        found = [*filter(_is_object, found)]
    return {name: _selection(name) for name in found if not is_ignored(name)}


def is_only_an_application(name: str) -> bool:
    """Return whether a module of one file offers an application, and nothing for a package run."""
    folders = locating.search_folders()
    module = locating.find(name, folders)
    if module is None or module.locations or (tree := locating.syntax_of(module)) is None:
        return False
    definitions = (node for node in ast.walk(tree) if isinstance(node, Function | ast.ClassDef))
    for node in definitions:
        is_application = isinstance(node, Function) and is_gateway(_parameters(node))
        if not (is_application or node.name.startswith("_")):
            return False
    if Inventory(project_root()).internals_of(name):  # it may offer what they define
        return False
    served = {entry.app.partition(":")[0] for entry in attached_servers.entries().values()}
    return name in served or any(_defined_in(Sources(folders), module))


def _selection(name: str) -> str:
    return f"api@{APPLICATION}://{name}"


def _is_object(name: str) -> bool:
    return not name.endswith("()")


def _defined_in(sources: Sources, module: locating.Module) -> Iterator[str]:
    """Yield the public applications of a module, and its factories with `()`."""
    tree = locating.syntax_of(module)
    for node in tree.body if tree else ():
        match node:
            case ast.Assign([ast.Name(name), *_], value) | ast.AnnAssign(ast.Name(name), _, value):
                if name[0] != "_" and value and _is_application(sources, Definition(module, value)):
                    yield name
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) if name[0] != "_":
                needs_arguments = len(node.args.args) > len(node.args.defaults)
                if _is_application(sources, Definition(module, node)):
                    yield name
                elif not needs_arguments and _makes_one(sources, Definition(module, node)):
                    yield f"{name}()"


def _is_application(sources: Sources, found: Definition, steps: int = MAX_STEPS) -> bool:
    """Return whether a function or an expression is called as WSGI or ASGI specifies."""
    node = found.node
    if isinstance(node, Function):
        return is_gateway(_parameters(node))
    if not isinstance(node, ast.Call) or not steps:
        return False
    if _MAKERS.fullmatch(ast.unparse(node.func).rpartition(".")[2]):
        return True
    maker = sources.resolve(found.module, node.func)
    return maker is not None and _makes_one(sources, maker, steps - 1)


def _makes_one(sources: Sources, maker: Definition, steps: int = MAX_STEPS) -> bool:
    """Return whether calling a class or a function gives an application."""
    node, module = maker.node, maker.module
    if isinstance(node, ast.ClassDef):
        if module.name.partition(".")[0] in WEB_FRAMEWORKS and node.name.endswith("Router"):
            return False  # it can be called, but is only a part of an application
        for method in node.body:
            if isinstance(method, Function) and method.name == "__call__":
                return is_gateway(_parameters(method)[1:])
        instances = (Definition(module, ast.Call(base, [], [])) for base in node.bases)
        return any(_is_application(sources, instance, steps) for instance in instances)
    if not isinstance(node, Function):
        return False
    values = (Definition(module, value) for value in _returned_by(node))
    return any(_is_application(sources, value, steps // 2) for value in values)


def _returned_by(function: Function) -> Iterator[ast.AST]:
    """Yield the expressions that a function returns, and the values of the variables among them."""
    nodes = [*ast.walk(function)][1:]
    results = [node.value for node in nodes if isinstance(node, ast.Return) and node.value]
    variables = {result.id for result in results if isinstance(result, ast.Name)}
    yield from results
    for node in nodes:
        match node:
            case ast.Assign([ast.Name(name), *_], value) | ast.AnnAssign(ast.Name(name), _, value):
                if value and name in variables:
                    yield value
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) if name in variables:
                yield node


def _parameters(function: Function) -> list[str]:
    return [parameter.arg for parameter in (*function.args.posonlyargs, *function.args.args)]


def _is_named_like_one(found: Definition, name: str) -> bool:
    """Return whether a value of unknown type has the usual name, near a framework's import."""
    node, file = found.node, found.module.file
    if not isinstance(node, ast.Call | ast.Attribute) or file is None or not _USUAL.search(name):
        return False
    if ast.unparse(getattr(node, "func", node)).endswith("Typer"):  # it is also called `app`
        return False
    files = itertools.chain([file], file.parent.glob("*.py"), file.parent.glob("*/*.py"))
    nearby = itertools.islice(files, _MOST_FILES)
    return any(Signs(path, "").uses(WEB_FRAMEWORKS) for path in nearby)
