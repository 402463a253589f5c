"""A documented error is one crash when a subject raises it while reading its own output."""

import linecache
import types

import pytest

from fuzzfarm.harness.failures.failure import from_exception, from_record, to_record
from fuzzfarm.harness.failures.fingerprint import fingerprint

SUBJECT = """
class Refused(ValueError):
    pass

def read(text):
    if not text.startswith("["):
        raise Refused("no bracket")
    if "," in text:
        raise Refused(f"a comma at {text.index(',')}")
    return number(text.strip("[]"))

def number(text):
    return int(text)

def write(value):
    if value == 13:
        raise ValueError("unlucky")
    if value == 14:
        raise ValueError("worse")
    return {1: "1", 2: "[1,2]", 3: "[x]"}.get(value, f"[{value}]")
"""
CHECKS = {
    "by name": """
def check(text, subject):
    try:
        value = subject.read(text)
    except subject.Refused:
        return
    again = subject.read(subject.write(value))
    assert again == value
""",
    "in an else, in a loop": """
def check(text, subject):
    read, refused = subject.read, (KeyError, subject.Refused)
    for _ in range(2):
        try:
            value = read(text)
        except refused:
            pass
        else:
            read(subject.write(value))
""",
    "behind what is still expected": """
def check(text, subject):
    Refused = subject.Refused
    value = None
    try:
        value = subject.read(text)
    except Refused as error:
        if value:
            raise
    if value is not None:
        assert subject.read(
            subject.write(value)
        ) == value
""",
}


def module(name: str, source: str) -> types.ModuleType:
    """Return a module whose source appears in tracebacks."""
    file = f"/code/{name.replace('.', '/')}.py"
    linecache.cache[file] = (len(source), None, source.splitlines(keepends=True), file)
    made = types.ModuleType(name)
    exec(compile(source, file, "exec"), made.__dict__)
    return made


@pytest.mark.parametrize("kind", CHECKS)
def test_output_that_cannot_be_read_back_is_one_crash(kind: str) -> None:
    """The reader's message does not matter. Writer errors and undocumented errors stay separate."""
    subject = module("library.core", SUBJECT)
    check = module("targets_of_mine.parse", CHECKS[kind]).check
    fingerprints = {}
    for value in (1, 2, 3, 13, 14):
        with pytest.raises(ValueError, match=r".") as raised:
            check(f"[{value}]", subject)
        failure = from_exception(raised.value)
        assert from_record(to_record(failure)) == failure
        fingerprints[value] = fingerprint(failure, ("library",))
    assert fingerprints[1] == fingerprints[2]
    assert len(set(fingerprints.values())) == 4, fingerprints
    assert "Refused" in fingerprints[1]
