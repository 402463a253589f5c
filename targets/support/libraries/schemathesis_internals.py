"""The adapter for the private names of Schemathesis: its links, and its checks of a response.

There is no fallback. Importing this module tests both, because callers would take an error
from a changed name for a mistake in the user's document, and go on without links or checks.
"""

from __future__ import annotations

import contextlib
import enum
import json
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

import requests
import schemathesis

from fuzzfarm.targets.support import private_copies
from fuzzfarm.targets.support.libraries.mismatches import expect, refusing

with refusing("Schemathesis", schemathesis.__version__):
    from schemathesis.core.deserialization import deserialize_yaml
    from schemathesis.core.failures import Failure, FailureGroup
    from schemathesis.core.result import Ok
    from schemathesis.generation.stateful.state_machine import StepOutput
    from schemathesis.specs.openapi import checks, expressions
    from schemathesis.specs.openapi.stateful.links import OpenApiLink

_LOCATIONS: Final = {"path_parameters": "path", "query": "query"}
_SAMPLE: Final = """{"openapi": "3.0.3", "paths": {"/notes/{id}": {"get": {
    "operationId": "read",
    "parameters": [{"name": "id", "in": "path", "required": true, "schema": {"type": "string"}}],
    "responses": {"200": {
        "headers": {"Age": {"required": true, "schema": {"type": "string"}}},
        "content": {"application/json": {"schema": {"type": "object"}}},
        "links": {"next": {"operationId": "read", "parameters": {"id": "$response.body#/*/id"}}}
    }}
}}}}"""


class Link(NamedTuple):
    """An operation that can follow another, and the values for its `Step.links`."""

    operation: str
    expressions: dict[str, str]


class Conformance(enum.Enum):
    """A part of a response that is compared with the document, and the name of that check."""

    HEADERS = "response_headers_conformance"
    BODY = "response_schema_conformance"
    CONTENT_TYPE = "content_type_conformance"


def parse_yaml(data: bytes) -> Any:
    """Return the value of a YAML text, with keys and dates as strings, as OpenAPI has them."""
    return deserialize_yaml(data)


def operations_of(schema: Any) -> tuple[dict[str, Any], dict[str, Exception]]:
    """Return the valid operations, and the errors of the malformed ones, both by label."""
    valid, malformed = {}, {}
    for result in schema.get_all_operations():
        if isinstance(result, Ok):
            valid[result.ok().label] = result.ok()
        else:
            error = result.err()
            malformed[f"{str(error.method).upper()} {error.path}"] = error
    return valid, malformed


def definition_of(operation: Any) -> Any:
    """Return an operation's part of the document."""
    return operation.definition.raw


def infer_links(schema: Any) -> None:
    """Add the links that follow from the names and schemas in the document."""
    schema.analysis.inject_links()


def links_from(schema: Any, label: str) -> Iterator[Link]:
    """Yield the links that begin at an operation."""
    source = schema.find_operation_by_label(label)
    for status, response in source.responses.items() if source else ():
        # A malformed link only costs a sequence; both operations are still tested.
        with contextlib.suppress(Exception):
            for name, definition in response.iter_links():
                link = OpenApiLink(name, status, definition, source)
                values = {
                    f"{_LOCATIONS[given.container_name]}.{given.name}": str(given.expression)
                    for given in link.parameters
                    if given.container_name in _LOCATIONS
                }
                yield Link(link.target.label, values)


def evaluate(expression: str, response: Any, case: Any) -> object:
    """Return the value of a link's runtime expression, or the first one if it has several."""
    found = expressions.evaluate_wildcard(expression, StepOutput(response, case))
    return found.values[0] if isinstance(found, expressions.MultiMatch) else found


def failures_of(part: Conformance, response: Any, case: Any) -> list[Any]:
    """Return the ways in which a part of a response differs from the document."""
    try:
        getattr(checks, part.value)(None, response, case)
    except FailureGroup as group:
        return list(group.exceptions)
    except Failure as failure:
        return [failure]
    return []


def self_test() -> None:
    """Raise ChangedLibraryError unless the adapter works with the installed Schemathesis."""
    _check_links_and_responses()
    with refusing("Schemathesis", schemathesis.__version__):
        expect(parse_yaml(b"200: 2001-02-03") == {"200": "2001-02-03"}, "reading YAML")


def _check_links_and_responses() -> None:
    label, expression = "GET /notes/{id}", "$response.body#/*/id"
    with (
        refusing("Schemathesis", schemathesis.__version__),
        private_copies.usual_name("jsonschema_rs"),
    ):
        schema = schemathesis.openapi.from_dict(json.loads(_SAMPLE), config=schemathesis.Config())
        operation = operations_of(schema)[0][label]
        expect("200" in definition_of(operation)["responses"], "reading an operation")
        infer_links(schema)
        expect(Link(label, {"path.id": expression}) in links_from(schema, label), "reading links")
        case = operation.Case(path_parameters={"id": "a"})
        as_json, as_text = _sample_response("application/json"), _sample_response("text/plain")
        expect(evaluate(expression, as_json, case) == "b", "following a link")
        expect(failures_of(Conformance.HEADERS, as_json, case), "checking headers")
        expect(failures_of(Conformance.CONTENT_TYPE, as_text, case), "checking a content type")
        failures = failures_of(Conformance.BODY, as_json, case)
        expect(failures and "type" in failures[0].schema_path, "checking a body")
        # Without the value, a credential in the failure's message could not be masked.
        expect(failures[0].instance == [{"id": "b"}], "reading a failure")


def _sample_response(content_type: str) -> Any:
    request = requests.Request("GET", "http://localhost/notes/a").prepare()
    headers = {"content-type": [content_type]}
    return schemathesis.Response(200, headers, b'[{"id": "b"}]', request, elapsed=0.0, verify=False)


_check_links_and_responses()  # the rest of the self-test would import PyYAML into every worker
