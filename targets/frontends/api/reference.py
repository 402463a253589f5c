"""A small API that stores notes. It runs as a script: `reference.py PORT fault=NAME`."""

from __future__ import annotations

import http.server
import itertools
import json
import os
import re
import sys
import urllib.parse
from typing import Any, Final

MOST_NOTES: Final = 100
_TEXT: Final = {"text": {"type": "string"}}
_NOTE: Final = {"$ref": "#/components/schemas/Note"}
_ID: Final = {"name": "id", "in": "path", "required": True, "schema": {"type": "integer"}}
_LIMIT: Final = {"name": "limit", "in": "query", "schema": {"type": "integer", "minimum": 0}}


def _json(schema: object) -> dict[str, Any]:
    return {"description": "JSON", "content": {"application/json": {"schema": schema}}}


def _object(properties: dict[str, Any]) -> dict[str, Any]:
    return {"type": "object", "properties": properties, "required": list(properties)}


DOCUMENT: Final = {
    "openapi": "3.0.3",
    "info": {"title": "Notes", "version": "1"},
    "paths": {
        "/notes": {
            "get": {
                "parameters": [_LIMIT],
                "responses": {"200": _json({"type": "array", "items": _NOTE})},
            },
            "post": {
                "requestBody": {"required": True, **_json(_object(_TEXT))},
                "responses": {"201": _json(_NOTE)},
            },
        },
        "/notes/{id}": {
            "parameters": [_ID],
            "get": {"responses": {"200": _json(_NOTE)}},
            "delete": {"responses": {"200": _json(_NOTE)}},
        },
    },
    "components": {"schemas": {"Note": _object({"id": {"type": "integer"}, **_TEXT})}},
}


class Notes:
    """The stored notes. `fault` is the name of the injected bug, or empty."""

    def __init__(self, fault: str) -> None:
        self._fault = fault
        self._notes: dict[str, dict[str, Any]] = {}
        # No generated number is likely to be an ID, so only a sequence can read a note.
        self._ids = itertools.count(7_340_033_001)

    def answer(self, method: str, target: str, body: bytes) -> tuple[int, object]:
        """Return the status and the JSON value of the response to a request."""
        path, _, query = target.partition("?")
        if path == "/openapi.json":
            return 200, DOCUMENT
        if path == "/notes":
            return self._create(body) if method == "POST" else self._list(query)
        key = path.removeprefix("/notes/")
        if key not in self._notes:
            return 404, "no such note"
        if method == "DELETE":
            return 200, self._notes.pop(key)
        note = self._notes[key]
        return 200, note | {"text": note["text"] or None} if self._fault == "null-text" else note

    def _list(self, query: str) -> tuple[int, object]:
        limit = dict(urllib.parse.parse_qsl(query)).get("limit", "10")
        if not re.fullmatch(r"-?[0-9]{1,40}", limit):
            return 400, "the limit is not a number"
        if int(limit) < 0:
            return 500 if self._fault == "negative-limit" else 400, "the limit is negative"
        return 200, list(self._notes.values())[: int(limit)]

    def _create(self, body: bytes) -> tuple[int, object]:
        try:
            value = json.loads(body)
            if isinstance(value, list) and self._fault == "exit-on-array":
                os.write(2, b"fatal: the body is an array\n")
                os._exit(1)
            value["text"].encode("utf-8")
        except (ValueError, TypeError, KeyError, AttributeError, RecursionError):
            return 400, "the body is not an object with a text"
        if len(self._notes) >= MOST_NOTES:
            del self._notes[next(iter(self._notes))]
        note = {"id": next(self._ids), "text": value["text"]}
        self._notes[str(note["id"])] = note
        return 201, note


def serve(port: int, notes: Notes) -> None:
    """Answer requests on a loopback port until the process ends."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, value = notes.answer(self.command, self.path, body)
            self.send_response_only(status)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(value).encode())

        do_GET = do_POST = do_DELETE = answer

    http.server.HTTPServer(("127.0.0.1", port), Handler).serve_forever()


if __name__ == "__main__":
    serve(int(sys.argv[1]), Notes(sys.argv[2].removeprefix("fault=")))
