"""Which crashes may be reported publicly."""

import dataclasses
import types

import pytest

from fuzzfarm.harness.crashes.crash import Crash, of
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.discovery.registry import Found, Registry, discover
from fuzzfarm.triage.github import sensitive
from fuzzfarm.triage.tests.filing import occurrence

KNOWN = discover()


def crash(kind: str, type_: str = "x.Violation", about: str = "", text: str = "") -> Crash:
    """Return a crash of a known check."""
    return of(occurrence(failure=Failure(kind, type_, about=about, text=text)))


def declared(value: bool) -> Registry:
    """Return the built-in targets, with one check that declares this sensitivity."""
    found: Found = KNOWN.found["resp"]
    checks = dict(found.target.checks)
    checks["parse"] = dataclasses.replace(checks["parse"], sensitive=value)
    target = dataclasses.replace(found.target, checks=checks)
    return Registry(types.MappingProxyType({"resp": dataclasses.replace(found, target=target)}))


@pytest.mark.parametrize(
    "made",
    [
        *(crash("death", name) for name in ("SIGSEGV", "SIGBUS", "SIGABRT", "SIGILL", "SIGFPE")),
        crash("death", "exit 139"),
        crash("death", "exit 1", text="==7==ERROR: AddressSanitizer: heap-buffer-overflow"),
        *(
            crash("oracle", about=about)
            for about in (
                "root: a path escapes the root",
                "containment: a canary file was read",
                "tenant: a read crosses tenants",
                "sql: injection through a comment",
                "resolve: outside of the root",
                "path traversal",
            )
        ),
    ],
    ids=lambda made: made.title,
)
def test_a_possible_vulnerability_is_kept_private(made: Crash) -> None:
    """The cases are native memory errors, escapes, injections and reads across tenants."""
    assert sensitive.reason(made, KNOWN)


@pytest.mark.parametrize(
    "made",
    [
        crash("exception", "ValueError"),
        crash("hang", "Hang"),
        crash("memory", "MemoryError"),
        *(crash("death", name) for name in ("SIGKILL", "SIGXCPU", "exit 3", "exit 70")),
        *(
            crash("oracle", about=about)
            for about in (
                "chunks: frames differ from one piece",
                "quote: an escape is lost",
                "parse: accepts what must be refused",
            )
        ),
    ],
    ids=lambda made: made.title,
)
def test_everything_else_may_be_published(made: Crash) -> None:
    """The cases are wrong answers, slow answers and kills from outside."""
    assert sensitive.reason(made, KNOWN) == ""


def test_a_check_can_declare_itself() -> None:
    """The names of its oracles do not matter."""
    made = crash("oracle", about="plain")
    assert sensitive.reason(made, declared(False)) == ""
    assert "declared sensitive" in sensitive.reason(made, declared(True))
