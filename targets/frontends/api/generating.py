"""Turns the requests that Schemathesis and hypothesis-jsonschema generate into inputs."""

from __future__ import annotations

import contextlib
import dataclasses
import re
import urllib.parse
from typing import Any, Final

import hypothesis
import requests
from hypothesis import strategies as st
from hypothesis.errors import HypothesisException, StopTest, UnsatisfiedAssumption
from schemathesis import GenerationMode

from fuzzfarm.targets.frontends.api import documents, steps
from fuzzfarm.targets.frontends.api.subjects import Api
from fuzzfarm.targets.support import private_copies
from fuzzfarm.targets.support.operation_reports import FIX
from fuzzfarm.targets.toolkit import remarks

_MODES: Final = (GenerationMode.POSITIVE, GenerationMode.POSITIVE, GenerationMode.NEGATIVE)
_AUTOMATIC: Final = frozenset(
    {"accept", "accept-encoding", "connection", "content-length", "user-agent"}
    | {"x-schemathesis-testcaseid"}
)
"""The headers that Schemathesis and requests add by themselves."""
_BOUNDARY: Final = "fuzzfarm-form-boundary"
GIVE_UP: Final = 3
"""The number of failed attempts after which an operation without any request is reported."""


def strategy(api: Api) -> st.SearchStrategy[bytes]:
    """Return a strategy for single requests, which the planner combines into sequences."""
    generator = Generator(api)
    _ = api.handlers  # the operations are owed even if no request can be generated
    operations = st.sampled_from(list(api.operations.by_label))

    @st.composite
    def inputs(draw: st.DrawFn) -> bytes:
        try:
            step = generator.step(draw, draw(operations))
            return steps.write([dataclasses.replace(step, report=draw(st.integers(0, 7)))])
        except (UnsatisfiedAssumption, StopTest):
            # An abandoned test case counts as an execution, and must not dilute the rejections.
            if api.untested:
                remarks.untested(api.untested)
            raise

    return inputs()


class Generator:
    """The strategies of an API's operations, each of which is built when it is first needed."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._strategies: dict[tuple[str, Any], Any] = {}
        self._failures: dict[str, int] = {}
        self._working: set[str] = set()
        self._bodies = _bodies(api) if api.settings.operation else None

    def samples(self, label: str, count: int, seed: int) -> list[steps.Step]:
        """Return up to `count` valid and invalid requests for an operation."""
        found: list[steps.Step] = []

        @hypothesis.seed(seed)
        @hypothesis.settings(
            database=None,
            deadline=None,
            derandomize=False,
            max_examples=count,
            phases=(hypothesis.Phase.generate,),
            suppress_health_check=list(hypothesis.HealthCheck),
        )
        @hypothesis.given(st.composite(lambda draw: self.step(draw, label))())
        def collect(step: steps.Step) -> None:
            found.append(step)

        with contextlib.suppress(HypothesisException):  # `step` reports an operation without any
            collect()
        return found

    def step(self, draw: st.DrawFn, label: str) -> steps.Step:
        """Draw a valid or an invalid request for an operation, or reject the test case."""
        operation, mode = self._api.operations.by_label[label], draw(st.sampled_from(_MODES))
        try:
            if (label, mode) not in self._strategies:
                self._strategies[label, mode] = operation.as_strategy(generation_mode=mode)
            with private_copies.usual_name("jsonschema_rs"):
                case = draw(self._strategies[label, mode])
            if self._bodies is not None and mode.is_positive and draw(st.booleans()):
                case.body = draw(self._bodies)
            step = _step(label, case)
        except UnsatisfiedAssumption:
            raise
        except Exception as error:  # a schema that a library cannot handle is no bug of the server
            self._failures[label] = self._failures.get(label, 0) + 1
            if label not in self._working and self._failures[label] == GIVE_UP:
                self._leave_out(label, error)
            hypothesis.reject()
        self._working.add(label)
        return step

    def _leave_out(self, label: str, error: Exception) -> None:
        """Report a schema without requests. The planner may still reach its operation."""
        remarks.leave_out(f"the schema of {label}")
        cause = str(error).strip().partition("\n")[0][:80] or type(error).__name__
        reason = f"no request can be generated ({cause}){FIX}correct the schema in the document"
        self._api.handlers.hold_back(label, reason)


def _bodies(api: Api) -> Any:
    """Return hypothesis-jsonschema's strategy for the entry's JSON Schema, if it supports that."""
    from hypothesis_jsonschema import from_schema

    files = api.document[documents.FILES]
    try:
        bodies = from_schema({"$ref": f"#/{documents.FILES}/file0", documents.FILES: files})
        bodies.validate()
    except Exception:  # it supports neither recursion nor recent drafts; Schemathesis does
        return None
    return bodies


def _step(label: str, case: Any) -> steps.Step:
    """Return a generated request as it would be sent."""
    arguments = case.as_transport_kwargs(base_url="http://localhost")
    prepared = requests.Request(**arguments).prepare()
    chosen = {name.lower() for name in case.headers or ()}
    headers = {
        name: value if isinstance(value, str) else value.decode("latin-1")
        for name, value in prepared.headers.items()
        if name.lower() in chosen or name.lower() not in _AUTOMATIC
    }
    body = prepared.body
    text = body.decode("utf-8", "surrogateescape") if isinstance(body, bytes) else body
    boundary = re.search(r"boundary=(\w{16,})", headers.get("Content-Type", ""))
    if text and boundary:  # it is random, and the same choices must give the same input
        text = text.replace(boundary[1], _BOUNDARY)
        headers["Content-Type"] = headers["Content-Type"].replace(boundary[1], _BOUNDARY)
    path = {name: str(value) for name, value in (case.path_parameters or {}).items()}
    return steps.Step(label, path, urllib.parse.urlsplit(prepared.url).query, headers, text)
