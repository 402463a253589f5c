"""Reads an OpenAPI document or a JSON Schema into one document with only local references."""

from __future__ import annotations

import json
import pathlib
import posixpath
import re
import urllib.parse
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

FILES: Final = "x-fuzzfarm-files"
"""The key under which a document holds the files that it refers to."""
MOST_FILES: Final = 5000
Fetch = Callable[[str], bytes]
"""A function that returns what the server serves at a path, or raises FarmError."""
_OPERATION: Final = re.compile(r"(GET|POST|PUT|PATCH|DELETE) (/[^\s?#]*)")


def check_settings(settings: ServerSettings) -> None:
    """Raise FarmError if the settings about the document are missing or malformed."""
    where = f"server {settings.name}"
    if not (settings.schema or settings.app) or "://" in settings.schema + settings.response_schema:
        raise FarmError(
            f"{where}: `schema` must be a file, or a path that the server serves: write "
            'schema = "openapi.yaml" or schema = "/openapi.json"'
        )
    if settings.operation and not _OPERATION.fullmatch(settings.operation):
        raise FarmError(
            f"{where}: `operation` must be a method and a path without a query: "
            'write operation = "POST /items"'
        )
    if settings.response_schema and not settings.operation:
        raise FarmError(f"{where}: `response_schema` needs `operation`: set it, or remove both")


def load(settings: ServerSettings, fetch: Fetch) -> dict[str, Any]:
    """Return the entry's OpenAPI document. Raise FarmError if it cannot be used."""
    reader = _Reader(settings, fetch)
    where = f"server {settings.name}: {settings.schema}"
    try:
        root = reader.root(settings.schema)
        is_openapi = "openapi" in root or "swagger" in root
        if is_openapi and settings.operation:
            raise FarmError(
                f"{where} is an OpenAPI document, and `operation` is for a JSON Schema: remove "
                "it, and choose operations with `exclude`"
            )
        if not is_openapi and not settings.operation:
            raise FarmError(
                f"{where} has no key `openapi` or `swagger`: if it is a JSON Schema, name the "
                'request that receives it, as in operation = "POST /items"'
            )
        document = reader.whole(settings.schema) if is_openapi else _around(settings, reader)
    except RecursionError:
        raise FarmError(f"{where} is nested too deeply: use `$ref` for recursion") from None
    return {**document, FILES: reader.files}


def _around(settings: ServerSettings, reader: _Reader) -> dict[str, Any]:
    """Return an OpenAPI document whose only operation receives the entry's JSON Schema."""

    def content(name: str) -> dict[str, Any]:
        return {"content": {"application/json": {"schema": {"$ref": reader.included(name)}}}}

    method, path = settings.operation.split(" ")
    is_old = "draft-04" in str(reader.root(settings.schema).get("$schema"))
    success = content(settings.response_schema) if settings.response_schema else {}
    operation = {
        "parameters": [
            {"name": name, "in": "path", "required": True, "schema": {"type": "string"}}
            for name in re.findall(r"\{([^}]+)\}", path)
        ],
        "requestBody": {"required": True, **content(settings.schema)},
        "responses": {"2XX": {"description": "success", **success}},
    }
    return {
        "openapi": "3.0.3" if is_old else "3.1.0",
        "info": {"title": settings.name, "version": "1"},
        "paths": {path: {method.lower(): operation}},
    }


def base_path(settings: ServerSettings, document: dict[str, Any]) -> str:
    """Return the prefix of every path, without a final slash. The document's hosts are ignored."""
    path = settings.base_path or document.get("basePath")
    if not path:
        try:
            first = document["servers"][0]
            url = re.sub(
                r"\{(\w+)\}", lambda it: str(first["variables"][it[1]]["default"]), first["url"]
            )
            path = urllib.parse.urlsplit(url).path
        except (LookupError, TypeError, ValueError):
            path = ""
    return posixpath.normpath(f"/{str(path).strip('/')}").rstrip("/")


class _Reader:
    """Copies the files of a document into it, so that no library has a reason to fetch one."""

    def __init__(self, settings: ServerSettings, fetch: Fetch) -> None:
        self._settings, self._fetch = settings, fetch
        self._parsed: dict[str, Any] = {}
        self._pointers: dict[str, str] = {}
        self._pending: list[str] = []
        self.files: dict[str, Any] = {}

    def _error(self, name: str, problem: str) -> FarmError:
        return FarmError(f"server {self._settings.name}: {name} {problem}")

    def root(self, name: str) -> dict[str, Any]:
        """Return the content of a file that the settings name."""
        found = self._parse(name, self._is_served_root(name))
        if not isinstance(found, dict):
            problem = "is empty" if found is None else "is not a JSON or YAML object"
            raise self._error(name, f"{problem}: name an OpenAPI document or a JSON Schema")
        return found

    def _is_served_root(self, name: str) -> bool:
        return name.startswith("/") and not pathlib.Path(name).is_file()

    def whole(self, name: str) -> dict[str, Any]:
        """Return a document with its references rewritten, and collect its files."""
        self._pointers[posixpath.normpath(name)] = "#"
        document: dict[str, Any] = self._local(self.root(name), name)
        self._collect(self._is_served_root(name))
        return document

    def included(self, name: str) -> str:
        """Collect a JSON Schema and its files, and return the reference to it."""
        self.root(name)
        pointer = self._pointer(name)
        self._collect(self._is_served_root(name))
        return pointer

    def _collect(self, is_served: bool) -> None:
        while self._pending:
            name = self._pending.pop()
            key = self._pointers[name].rpartition("/")[2]
            self.files[key] = self._local(self._parse(name, is_served), name)

    def _pointer(self, name: str) -> str:
        name = posixpath.normpath(name)
        if name not in self._pointers:
            if len(self._pointers) > MOST_FILES:
                raise self._error(name, f"is one of over {MOST_FILES} files: bundle the document")
            self._pointers[name] = f"#/{FILES}/file{len(self._pointers)}"
            self._pending.append(name)
        return self._pointers[name]

    def _parse(self, name: str, is_served: bool) -> Any:
        key = posixpath.normpath(name)
        if key not in self._parsed:
            try:
                file = pathlib.Path(self._settings.project, name)
                self._parsed[key] = _parsed(self._fetch(name) if is_served else file.read_bytes())
            except OSError as error:
                raise self._error(
                    name, f"cannot be read ({error.strerror}): correct the path"
                ) from None
            except ValueError as error:
                cause = " ".join(str(error).split())[:200]
                raise self._error(name, f"is neither JSON nor YAML ({cause}): correct it") from None
        return self._parsed[key]

    def _local(self, value: Any, name: str, *, is_example: bool = False) -> Any:
        """Return a copy of a value of the file `name` in which every reference is local."""
        if isinstance(value, list):
            return [self._local(item, name, is_example=is_example) for item in value]
        if not isinstance(value, dict):
            return value
        copy = {}
        for key, item in value.items():
            if not isinstance(item, str):
                is_data = is_example or key in ("example", "examples", "x-examples")
                copy[key] = self._local(item, name, is_example=is_data)
            elif key in ("$ref", "$dynamicRef", "operationRef"):
                if item.startswith("#") or not (is_example or key == "operationRef"):
                    copy[key] = self._reference(item, name)
            elif key not in ("$id", "$schema", "jsonSchemaDialect", "externalValue"):
                copy[key] = item  # those four would make a library resolve a URL
        if "://" in str(copy.get("id")) and isinstance(copy["id"], str) and not is_example:
            del copy["id"]  # the `$id` of draft 4
        return copy

    def _reference(self, reference: str, name: str) -> str:
        file, _, fragment = reference.partition("#")
        own = self._parsed[posixpath.normpath(name)]
        if not file or (isinstance(own, dict) and file == str(own.get("$id")).rstrip("#")):
            file = name
        elif re.match(r"[A-Za-z][\w+.-]*:|//", file):
            raise self._error(
                name,
                f"refers to {file}, and remote references are never fetched: save that file next "
                "to the document, and refer to it by a relative path",
            )
        else:
            file = posixpath.join(posixpath.dirname(name), urllib.parse.unquote(file))
        is_anchor = fragment and not fragment.startswith("/")
        return f"#{fragment}" if is_anchor else self._pointer(file) + fragment


def _parsed(data: bytes) -> Any:
    """Return the value of a JSON or YAML text. Raise ValueError if it is neither."""
    from fuzzfarm.targets.support.libraries import schemathesis_internals

    try:
        return json.loads(data)
    except ValueError:
        try:
            return schemathesis_internals.parse_yaml(data)
        except Exception as error:  # PyYAML raises errors of many unrelated types
            raise ValueError(error) from None
