"""Recognizes MODULE:APP on the command line as a web application, without importing it."""

from __future__ import annotations

import ast
import itertools
import pathlib
import re
from typing import Final

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.own_code import Options
from fuzzfarm.targets.discovery.server_subjects import APPLICATION
from fuzzfarm.targets.frontends.pyfunction import locating, names
from fuzzfarm.targets.frontends.pyfunction.definitions import Definition, Sources

_FRAMEWORKS: Final = (
    "apiflask|blacksheep|bottle|connexion|django|falcon|fastapi|flask|flask_openapi3|litestar"
    "|pyramid|quart|sanic|starlette"
)
_IMPORT: Final = re.compile(rf"(?m)^\s*(?:from|import) (?:{_FRAMEWORKS})\b")
_MAKERS: Final = re.compile(
    r"FastAPI|(?:API)?Flask|Starlette|Litestar|Quart|Bottle|Sanic|(?:Flask|Async)App|OpenAPI"
    r"|get_[aw]sgi_application"
)
_USUAL: Final = re.compile(r"(?i)(?:^|_)(?:app|application|api|asgi|wsgi)$")
_PARAMETERS: Final = (["scope", "receive", "send"], ["environ", "start_response"])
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
    module = locating.find(module_name, folders)
    found = module and Sources(folders).lookup(module, name.qualname)
    if is_declared or (module and text.endswith("()")) or (found and _is_application(found, name)):
        return [f"api@{APPLICATION}://{whole}"]
    return []


def _is_application(found: Definition, name: names.Name) -> bool:
    node = found.node
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        return [it.arg for it in node.args.args] in _PARAMETERS
    if not isinstance(node, ast.Call | ast.Attribute):
        return False
    maker = ast.unparse(getattr(node, "func", node)).rpartition(".")[2]
    if _MAKERS.fullmatch(maker):
        return True
    # A factory or a middleware hides the framework, and a Typer application is also called `app`.
    if not _USUAL.search(name.qualname) or maker == "Typer" or found.module.file is None:
        return False
    folder = found.module.file.parent
    files = itertools.chain([found.module.file], folder.glob("*.py"), folder.glob("*/*.py"))
    texts = (it.read_text(errors="replace") for it in itertools.islice(files, _MOST_FILES))
    return any(map(_IMPORT.search, texts))
