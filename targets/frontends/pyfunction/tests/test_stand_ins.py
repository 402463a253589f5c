"""Local files are distinguished from others, and their values in a recording get stand-ins."""

import base64
import contextlib
import json
import os
import pickle
import re
import sqlite3
import uuid

import pytest

from fuzzfarm.harness.tests.farm import git
from fuzzfarm.targets.frontends.pyfunction.programs.recording.stand_ins import StandIns
from fuzzfarm.targets.support.secrets.local_files import Boundary, boundary_of
from fuzzfarm.targets.support.secrets.local_values import LocalValues, PublicText

KEY = "4f9a1c77e2b0d5386c1e"
PHRASE = "made up: zq wörds"
BINARY = bytes(range(120, 152))


def values_of(folder, name, data, tracked="Bearer sk_test_ shared-value-1"):
    (folder / name).write_bytes(data if isinstance(data, bytes) else data.encode())
    (folder / "tracked").write_text(tracked)
    values = LocalValues(Boundary(str(folder)), PublicText(lambda: [str(folder / "tracked")]))
    values.read(str(folder / name))
    values.index(str(folder / name), with_code=True)
    return values


def database(value):
    with contextlib.closing(sqlite3.connect(":memory:")) as connection:
        connection.execute("create table t as select 'a' as a, ? as b, 'c' as c", [value])
        return connection.serialize()


FORMATS = {
    "a.py": lambda value: f"def f(): ...\nA = [{value!a}]",
    "a.json": lambda value: json.dumps({"a": [value]}),
    "a.yaml": lambda value: f"a:\n  b: {value} # note\n",
    "a.ini": lambda value: f"[a]\r\nb = {value}\r\n",
    "a.toml": lambda value: f"a = {{b = '{value}'}}",
    "a.xml": lambda value: f"<a><b>{value}</b></a>",
    "a.csv": lambda value: f"a,b\n1,{value}\n",
    "plain": lambda value: f"{value}\n",
    "wide": lambda value: value.encode("utf-16"),
    "a.db": database,
}


@pytest.mark.parametrize("value", [KEY, PHRASE, "zq-4711"])
@pytest.mark.parametrize("name", FORMATS)
def test_a_value_is_replaced_in_any_position(tmp_path, name, value):
    stand_ins = StandIns(values_of(tmp_path, name, FORMATS[name](value)))
    other = stand_ins.text(value)
    assert re.sub(r"\w", "_", other) == re.sub(r"\w", "_", value)
    assert value[-4:] not in other
    nested = ["dict", value, ["list", f"Bearer {value}!", ["ref", 0]]]
    assert stand_ins.value(nested) == ["dict", other, ["list", f"Bearer {other}!", ["ref", 0]]]
    as_bytes = value.encode().decode("latin-1")
    assert as_bytes[-4:] not in stand_ins.value(["bytes", as_bytes])[1]


@pytest.mark.parametrize(
    ("content", "recorded"),
    [
        (KEY, KEY[3:15]),
        (KEY, KEY.upper()),
        (KEY, bytes.fromhex(KEY).decode("latin-1")),
        (KEY, base64.b64encode(f"me:{KEY}".encode()).decode()),
        (base64.b64encode(BINARY), BINARY.decode("latin-1")),
        (BINARY, BINARY[4:24].decode("latin-1")),
        (BINARY, BINARY.hex()),
        (pickle.dumps({"a": PHRASE}), PHRASE),
        ('{"account": 4711081599}', 4711081599),
        ("machine a login b password zq-47!x9\n", "me:zq-47!x9"),
    ],
)
def test_a_part_or_another_encoding_is_replaced(tmp_path, content, recorded):
    other = StandIns(values_of(tmp_path, "a", content)).value(recorded)
    assert type(other) is type(recorded)
    assert len(str(other)) == len(str(recorded))
    assert str(recorded)[:6] not in str(other)
    assert str(recorded)[-6:] not in str(other)


def test_a_stand_in_is_valid_where_the_value_was(tmp_path):
    name = str(uuid.uuid5(uuid.NAMESPACE_DNS, "a"))
    stand_ins = StandIns(values_of(tmp_path, "a", f"sk_test_{KEY}\n{name}"))
    assert re.fullmatch("sk_test_[0-9a-f]{20}", stand_ins.text(f"sk_test_{KEY}"))
    assert uuid.UUID(stand_ins.text(name)) != uuid.UUID(name)


def test_short_common_and_tracked_values_stay(tmp_path):
    plain = ["utf-8", "localhost", "orders", 8080, True, "shared-value-1"]
    stand_ins = StandIns(values_of(tmp_path, "a.json", json.dumps(plain)))
    assert stand_ins.value(["list", *plain]) == ["list", *plain]
    assert not stand_ins.files


def test_only_distinctive_values_are_masked_everywhere(tmp_path):
    settings = {"A": KEY, "PASSWORD": PHRASE, "B": "application/json", "C": "1.2.dev3+g1a2b3c4d5"}
    values = values_of(tmp_path, "a.py", f"S = {settings | {'SECRET': 'shared-value-1'}}")
    assert values.secrets(str(tmp_path / "a.py")) == (PHRASE, KEY)


@pytest.mark.parametrize("has_git", [True, False])
def test_ignored_files_and_those_outside_are_local(tmp_path, has_git):
    local = ["project/tests/local.py", "project/data/a/b.json", "home/.config/a"]
    others = ["project/a.py", "project/env/pyvenv.cfg", "project/env/a", "project/data/samples/a"]
    others += ["other/setup.py", "other/lib/__init__.py"]
    for name in local + others:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "project/.gitignore").write_text("local.py\ndata/\nenv\n")
    if has_git:
        git(tmp_path / "project", "init")
    boundary = boundary_of(tmp_path / "project", allowed=("samples", "setup.py"))
    names = [*local, *others, os.__file__, pytest.__file__, "/etc/passwd"]
    assert [name for name in names if boundary.is_local(str(tmp_path / name))] == local
