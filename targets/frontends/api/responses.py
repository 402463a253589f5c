"""Asks Schemathesis whether a response fits the document, and what a link takes from it."""

from __future__ import annotations

import functools
import json
import re
import urllib.parse
from collections.abc import Iterable, Iterator
from typing import Any

import requests
import schemathesis

from fuzzfarm.targets.frontends.api import slots
from fuzzfarm.targets.frontends.api.operations import first_line
from fuzzfarm.targets.frontends.api.steps import Step
from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.support import private_copies
from fuzzfarm.targets.support.libraries import schemathesis_internals
from fuzzfarm.targets.support.libraries.schemathesis_internals import Conformance
from fuzzfarm.targets.support.secrets import masking, subject_files
from fuzzfarm.targets.support.secrets.secret_detector import (
    Suspicion,
    embedded,
    is_credential,
    suspicion_of,
)
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation


class Exchange:
    """A request and its response, in the form that Schemathesis works on."""

    def __init__(self, operation: Any, step: Step, request: Request, reply: Reply) -> None:
        self.step, self.reply = step, reply
        self._operation, self._request, self._label = operation, request, step.operation
        self.is_success = 200 <= reply.status < 300
        self.is_creation = self.is_success and step.operation.startswith("POST ")

    @functools.cached_property
    def json(self) -> Any:
        """The value of the response's body, or `slots.ABSENT` if that is not JSON."""
        return slots.parsed(self.reply.body)

    @functools.cached_property
    def _response(self) -> Any:
        reply, request = self.reply, self._request
        headers: dict[str, list[str]] = {}
        for name, value in reply.headers:
            headers.setdefault(name.lower(), []).append(value)
        sent = requests.Request(request.method, f"http://localhost{request.target}").prepare()
        return schemathesis.Response(
            reply.status, headers, reply.body or b"", sent, elapsed=0.0, verify=False
        )

    @functools.cached_property
    def _case(self) -> Any:
        step = self.step
        case = self._operation.Case(
            path_parameters={name: urllib.parse.unquote(it) for name, it in step.path.items()},
            query=dict(urllib.parse.parse_qsl(step.query)),
            headers=step.headers,
        )
        if (body := slots.parsed(step.body)) is not slots.ABSENT:
            case.body = body
        return case

    def value(self, expression: str) -> str | float | None:
        """Return the value of a link's runtime expression, or None if it has no simple one."""
        source, _, pointer = expression.partition("#")
        if source.startswith("$request") and not self.is_success:
            return None  # the request has created nothing under that key
        if source == "$response.body" and "*" not in pointer:  # the usual case must be fast
            found = slots.at(self.json, pointer)
        else:
            try:
                found = schemathesis_internals.evaluate(expression, self._response, self._case)
            except Exception:  # the response need not have the form that the link expects
                return None
        return found if isinstance(found, str | int | float) else None

    def reusable_values(self) -> Iterator[str | int]:
        """Yield the values of the response that may be copied into inputs, which are shared."""
        for pointer, value in slots.parts_of(self.json, most_items=1):
            if type(value) in (str, int) and not subject_files.is_local(value):
                text = str(value)
                if not (_is_credential(slots.tokens_of(pointer), text) or any(embedded(text))):
                    yield value

    def violations(self) -> list[Violation]:
        """Return one violation for each place in the schema that the response breaks."""
        with private_copies.usual_name("jsonschema_rs"):
            found = {it.oracle: it for it in map(self._violation, self._failures())}
        return [found[key] for key in sorted(found)]

    def _failures(self) -> Iterator[Any]:
        reply = self.reply
        wanted = [Conformance.HEADERS]
        # Another content type or an empty body is usual for the errors of a framework or a proxy.
        is_success = reply.status < 300 and reply.status not in (204, 205)
        if reply.body or (is_success and reply.body is not None):
            wanted.append(Conformance.BODY)
        if reply.body and is_success:
            wanted.append(Conformance.CONTENT_TYPE)
        for part in wanted:
            try:
                yield from schemathesis_internals.failures_of(part, self._response, self._case)
            except Exception as error:  # the document is at fault, and not the server
                cause = f"{self._label}: {first_line(error)}"
                remarks.remark(f"responses not compared with a malformed schema ({cause})")

    def _violation(self, failure: Any) -> Violation:
        place = "/".join(map(str, getattr(failure, "schema_path", ())))
        kind = type(failure).__name__
        key = f"{self._label}: {self.reply.status} {kind} {place}".strip()
        title = re.sub(r"^[A-Z](?=[a-z])", lambda it: it[0].lower(), failure.title)
        summary = f"{self._label}: {title} (status {self.reply.status})"
        detail = getattr(failure, "validation_message", "") or failure.message
        # The message quotes a value without the name of its field.
        instance = getattr(failure, "instance", None)
        names = [*getattr(failure, "instance_path", ()), *getattr(failure, "schema_path", ())]
        for _, value in slots.parts_of(instance, most_items=100):
            if type(value) in (str, int) and _is_credential(names, str(value)):
                for quoted in (
                    json.dumps(value),
                    json.dumps(value, ensure_ascii=False),
                    repr(value),
                ):
                    detail = detail.replace(quoted, masking.MASK)
        return Violation(
            f"{summary} at {place}" if place else summary, " ".join(detail.split())[:400], key=key
        )


def _is_credential(names: Iterable[object], value: str) -> bool:
    """Return whether a value is a credential, given the names of the fields around it."""
    suspicions = (suspicion_of(str(name)) for name in names)
    return is_credential(value, max(suspicions, default=Suspicion.NONE))
