"""The operations of a document as Schemathesis reads them, and the links between them."""

from __future__ import annotations

import fnmatch
from collections.abc import Iterable
from typing import Any

import schemathesis

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.libraries import schemathesis_internals
from fuzzfarm.targets.support.libraries.schemathesis_internals import Link
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings


def first_line(error: BaseException) -> str:
    """Return the beginning of a library's error message on one line."""
    return " ".join(str(error).split())[:80] or type(error).__name__


class Operations:
    """The operations to test. The constructor raises FarmError if there is none."""

    def __init__(self, settings: ServerSettings, document: dict[str, Any]) -> None:
        where = f"server {settings.name}: {settings.schema}"
        # An explicit configuration keeps a `schemathesis.toml` from changing the requests.
        config = schemathesis.Config.from_dict({"generation": {"with-security-parameters": False}})
        try:
            self._schema = schemathesis.openapi.from_dict(document, config=config)
            every, broken = schemathesis_internals.operations_of(self._schema)
        except Exception as error:  # a malformed document causes errors of many types
            raise FarmError(f"{where} is malformed ({first_line(error)}): correct it") from None
        self.labels = frozenset({*every, *broken})
        """The names of all operations, including those that are left out."""
        self.left_out = dict.fromkeys(broken, "malformed in the document")
        """The reason for each operation that is never sent."""
        for label in _matching(self.labels, settings.exclude, "exclude", where):
            self.left_out[label] = "excluded by the settings"
            every.pop(label, None)
            broken.pop(label, None)
        self.private = _matching(self.labels, settings.private, "private", where)
        """The operations whose objects only their creator may access."""
        public = _matching(self.labels, settings.public, "public", where)
        secured = {label for label, it in every.items() if _is_secured(it, document)}
        logins = [str(settings.login.get(key, "")) for key in ("request", "signup")]
        public |= {it for it in secured for line in logins if _is_same(it, line)}
        has_credentials = bool(settings.login or settings.password)
        self.protected = (secured | self.private) - public if has_credentials else set()
        """The operations that must reject a request without credentials."""
        if not every:
            causes = [f" ({label}: {first_line(it)})" for label, it in broken.items()]
            raise FarmError(
                f"{where} has no operation to test{''.join(causes[:1])}: check its `paths` and "
                "the setting `exclude`"
            )
        for label, cause in broken.items():
            remarks.remark(f"malformed operation left out ({label}: {first_line(cause)})")
        self.by_label: dict[str, Any] = every
        self._links: dict[str, list[Link]] = {}
        self._is_inferred = False

    def statuses(self) -> dict[str, set[str]]:
        """Return the documented statuses of each operation to test, such as `302` or `3XX`."""
        found = {}
        for label, operation in self.by_label.items():
            responses = schemathesis_internals.definition_of(operation).get("responses")
            keys = responses if isinstance(responses, dict) else ()
            found[label] = {str(status).upper() for status in keys}
        return found

    def links(self, label: str) -> list[Link]:
        """Return the declared links from an operation, and those that Schemathesis infers."""
        if not self._is_inferred:
            self._is_inferred = True
            try:
                schemathesis_internals.infer_links(self._schema)
            except Exception as error:  # single requests work without the inference
                remarks.remark(f"failure to infer links ({first_line(error)})")
        if label not in self._links:
            self._links[label] = [
                link
                for link in schemathesis_internals.links_from(self._schema, label)
                if link.operation in self.by_label and link.expressions
            ]
        return self._links[label]


def _matching(labels: Iterable[str], patterns: Iterable[str], key: str, where: str) -> set[str]:
    """Return the operations that a setting names. Raise FarmError if a pattern matches none."""
    found: set[str] = set()
    for pattern in patterns:
        if not (matching := {label for label in labels if _matches(label, pattern)}):
            raise FarmError(
                f"{where} has no operation that matches {pattern!r} in `{key}`: write a "
                'method and a path of the document, as in "DELETE /items/*"'
            )
        found |= matching
    return found


def _is_secured(operation: Any, document: dict[str, Any]) -> bool:
    """Return whether the document demands credentials. An empty requirement makes them optional."""
    definition = schemathesis_internals.definition_of(operation)
    requirements = definition.get("security", document.get("security"))
    return isinstance(requirements, list) and bool(requirements) and all(requirements)


def _is_same(label: str, line: str) -> bool:
    """Return whether a method and a path, which may have a prefix, name an operation."""
    method, _, path = label.partition(" ")
    return line.startswith(f"{method} ") and line.endswith(path)


def _matches(label: str, pattern: str) -> bool:
    """Return whether a pattern, with or without a method, matches an operation."""
    method, _, path = pattern.partition(" ")
    whole = f"{method.upper()} {path}" if path else f"* {pattern}"
    return fnmatch.fnmatchcase(label, whole)
