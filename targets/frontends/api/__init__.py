"""HTTP APIs with an OpenAPI document or a JSON Schema: server errors and schema violations."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Generated, Subject, Target, faults_of

ME: Final = "fuzzfarm.targets.frontends.api"
SCHEMATHESIS: Final = "schemathesis>=4.32.5,<4.33"

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.subjects:reference",
            summary="a small built-in API that stores notes",
            requires=(SCHEMATHESIS,),
        ),
        "server": Subject(
            adapter=f"{ME}.subjects:server",
            summary="your own HTTP API, from an entry in [tool.fuzzfarm.servers]",
            requires=(SCHEMATHESIS,),
            argument="NAME",
            changes="sends every operation of the API, which may create, change and delete data",
            describe=f"{ME}.describing:describe",
        ),
        "app": Subject(
            adapter=f"{ME}.subjects:server",
            summary="your own ASGI or WSGI application, called in process",
            requires=(SCHEMATHESIS,),
            argument="MODULE:NAME",
            is_application=True,
            describe=f"{ME}.describing:describe_application",
        ),
    },
    checks={
        "requests": Generated(
            check=f"{ME}.sending:check",
            summary="no request causes a server error, a death or a schema violation",
            strategy=f"{ME}.generating:strategy",
            planner=f"{ME}.planning.planner:Planner",
            tokens=f"{ME}.steps:tokens",
            review=f"{ME}.steps:review",
            dictionary=None,
            detect=(),
            max_size_bytes=1 << 16,
            timeout_s=30.0,
            memory_mib=4096,
        ),
    },
    faults=faults_of(
        requests={
            "negative-limit": "a negative limit is answered with status 500",
            "null-text": "a note that was stored with an empty text is read back with null",
            "exit-on-array": "the server exits when a request body is a JSON array",
        }
    ),
)
