"""Inputs in a text format are read as people save them, or rejected with the line number."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.frontends.api import steps
from fuzzfarm.targets.frontends.cluster import schedules
from fuzzfarm.targets.frontends.gofuzz import edited_files
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.wire import dialogs, seed_files

SAVED = {
    "as it is": str.encode,
    "blank lines": lambda it: ("\n" + it.replace("\n", "\n \t\n")).encode(),
    "comments": lambda it: (
        "# caf\xe9 \u2028 1\n" + it.replace(")\n", ") // b\n") + "// c"
    ).encode(),
    "indented": lambda it: ("  " + it.replace("\n", "\xa0\n  ")).encode(),
    "mark": lambda it: it.encode("utf-8-sig"),
    "CRLF": lambda it: it.replace("\n", "\r\n").encode(),
}
GO = 'go test fuzz v1\nstring("\u65e5")\nint(-2)\n'


@pytest.mark.parametrize("saved", SAVED.values(), ids=SAVED)
def test_the_way_a_file_is_saved_does_not_change_its_meaning(saved):
    wire = saved('{"send": "a\\u00ff\\n"}\n{"send": "\xe9\u65e5\u2028", "connection": 2} # b\n')
    assert not seed_files.is_raw(wire)
    assert [it.data for it in dialogs.read(wire)] == [b"a\xff\n", "\xe9\u65e5\u2028".encode()]
    api = saved('{"operation": "POST /a", "body": "\u65e5"}\n' * 4)
    assert steps.read(api) == [steps.Step("POST /a", body="\u65e5")] * 4
    assert steps.review(api) == ""
    schedule = "seed 7\n1.0 kill n2\n9.0 end\nexpect a node fails\n"
    assert str(schedules.read(saved(schedule))) == schedule
    [go] = edited_files.readings(saved(GO))
    assert go.split() == GO.encode().split()


def test_utf_16_is_rejected_and_not_taken_for_raw_bytes():
    wire, go = '{"send": "a"}\n'.encode("utf-16"), GO.encode("utf-16")
    assert not seed_files.is_raw(wire)
    assert not edited_files.is_raw(go)
    for read, data in ((dialogs.read, wire), (steps.review, wire), (edited_files.read, go)):
        with pytest.raises(ValueError, match="save the file as UTF-8"):
            read(data)
    with pytest.raises(FarmError, match="save the file as UTF-8"):
        schedules.read("seed 7\n".encode("utf-16"))


def test_every_byte_of_a_stored_sequence_keeps_its_meaning():
    dialog = (dialogs.Message("send", bytes(range(256))), dialogs.Message("send", b"# a // b"))
    assert dialogs.read(dialogs.write(dialog)) == dialog
    assert seed_files.review(dialogs.write(dialog), is_seed=True) == ""


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ('\n{"send": "a"}\n{"send": "b}\n', 3),
        ('Login\n{"send": "a"}\n', 1),
        ("{'send': 'a'}", 1),
        ("{\u201csend\u201d: \u201ca\u201d}", 1),
        ('# a\n{\n  "send": "a"\n}\n', 2),
        ('[{"send": "a"}]', 1),
        ('{"connection": 17, "send": "a"}', 1),
        ('{"send": "a"}\n{"send": "\\u00ff\u65e5"}', 2),
        ('{"send": "a"}\n{"send": "\udce9"}', 2),
    ],
)
def test_a_damaged_sequence_is_rejected_with_its_line(text, line):
    with pytest.raises(ValueError, match=rf"line {line}\b"):
        seed_files.review(text.encode("utf-8", "surrogateescape"), is_seed=True)


@pytest.mark.parametrize(
    "data",
    [b"PING\r\n", b"\r\n", b"# a", b"\xff\xfe\0", b'{"id": 1}', b'PUT / HTTP/1.1\n\n{"send": "a"}'],
)
def test_raw_bytes_stay_raw(data):
    assert seed_files.is_raw(data)
    assert seed_files.review(data, is_seed=True) == ""
    assert len(edited_files.readings(data)) == 2
    assert edited_files.review(data, ["[]byte"], is_seed=True) == ""


@pytest.mark.integration
def test_an_ambiguous_file_keeps_its_meaning_and_gets_a_warning():
    data = '{"send": "caf\xe9"}'.encode()
    assert dialogs.read(data)[0].data == b"caf\xe9"
    assert "write \\u00c3\\u00a9 for UTF-8" in seed_files.review(data, is_seed=True)
    assert "sent as one message" in seed_files.review(b'{"sned": "a"}', is_seed=True)
    header = '\n{"operation": "GET /", "headers": {"A": "\u65e5"}}'.encode()
    assert steps.review(header).startswith("line 2: the header A is not sent")
    long = b'{"operation": "GET /"}\n' * 32 + b"\xff"
    assert (len(steps.read(long)), steps.review(long)[:7]) == (32, "line 33")


@pytest.mark.parametrize("last", ['{"operation": 1}', '{"method": "GET"}', "GET /"])
def test_a_damaged_request_is_rejected_with_its_line(last):
    with pytest.raises(ValueError, match="line 3 is not a request"):
        steps.review(f'{{"operation": "GET /"}}\n\n{last}'.encode())


@pytest.mark.parametrize(
    ("old", "new", "line"),
    [
        ("v1", "v2", 1),
        ("go test", "Go Test", 1),
        ("go test fuzz v1\n", "", 1),
        ("go test fuzz", "go tset fuzz", 1),
        ('string("\u65e5")\nint(-2)\n', "", 2),
        ("int(-2)\n", "", 3),
        ("int(-2)", "int(two)", 3),
        ("int(-2)", "int8(2)", 3),
        ('"\u65e5"', '"a"b"', 2),
    ],
)
def test_a_damaged_go_file_is_rejected_with_its_line(old, new, line):
    data = GO.replace(old, new).encode()
    assert not edited_files.is_raw(data)
    with pytest.raises(ValueError, match=rf"^line {line}\b"):
        edited_files.review(data, ["string", "int"], is_seed=True)


def test_every_kind_of_value_that_go_writes_is_accepted_unchanged():
    values = r"""[]byte("\x00)") byte('\'') byte('\x00') rune('é') int32(-1) bool(true) uint64(0x1)
    float64(+Inf) float32(NaN) float64(-1e+21) math.Float64frombits(0x7ff8000000000002)
    rune('\\')"""
    data = "\n".join(["go test fuzz v1", *values.split(), ""]).encode()
    assert (edited_files.review(data, [], is_seed=True), edited_files.repaired(data)) == ("", data)
