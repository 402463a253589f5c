"""Tests that saving a subject extends the settings and keeps all that the user wrote."""

import concurrent.futures
import os
import re

import pytest

from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.discovery.saved_subjects import Saved, add_program, require_writable, save
from fuzzfarm.targets.support import settings_editing
from fuzzfarm.targets.support.errors import FarmError

HEADER = "[tool.fuzzfarm.subjects]\n"
MANY = {f"feature-{number}": True for number in range(7)}
BEFORE = '''# top
text = """
[tool.fuzzfarm.subjects]
sql = \\""" ]""""
odd = [nan, 1979-05-27 07:32:00, { 'a.b' = '\\' }]
'''
AFTER = "\n# about the linter\n[[lint.rule]]\n[lint.rule.more]\nx = 1\n"
FORMS = [
    "",
    HEADER,
    "[tool.fuzzfarm]\ntests = []\n",
    "[tool.fuzzfarm]\nsubjects = {}\n",
    "[tool]\nfuzzfarm = { tests = [] }\n",
    "[tool.fuzzfarm.subjects.kv]\ncode = 'm:Store'\n",
    HEADER + "sql = []\n",
    HEADER + "# one\n\"sql\"='m:f'# two\nkv = 'm:Store'\n",
    HEADER + "sql = { code = 'm:f', allow = [ # one\n  'A', # two\n] } # three\n",
    HEADER + "sql = ['reference', 'm:f']\n",
    HEADER + "sql = [ # one\n  'm:f', # two\n  # three\n  { code = 'm:h' } # four\n  # five\n]\n",
    HEADER + "sql.code = 'm:f' # one\nkv = 'm:Store'\n# two\nsql . allow = ['A']\n",
    "[ tool.fuzzfarm.subjects.sql ] # one\n  code = 'm:f'\n  # two\n",
    "[[tool.fuzzfarm.subjects.sql]]\ncode = 'm:f'\n[other]\n"
    "[[tool.fuzzfarm.subjects.sql]]\ncode = 'm:h'\n",
    "[tool.fuzzfarm]\nsubjects.sql = 'm:f'\ntests = []\n",
    "[tool.fuzzfarm]\nsubjects = { sql = 'm:f' } # one\n",
    "[tool.ruff]\nx = 1\n[project]\nname = 'a'\n[tool.mypy] # one\ny = 1\n",
    HEADER + "kv = 'm:Store'\n[project]\nname = 'a'\n[tool.fuzzfarm]\ntests = []\n",
    "[tool.fuzzfarm.subjects.kv]\ncode = 'm:Store'\n[project]\n" + HEADER + "sql = 'm:f' # one\n",
    "[tool.fuzzfarm.subjects.sql]\ncode = 'm:f'\n[project]\n[tool.fuzzfarm.subjects.sql.methods]\n",
    "tool.fuzzfarm.subjects.sql.code = 'm:f'\nlast = 1\n",
]
NO_SECOND_ENTRY = {10, 11, 13, 19, 20}
"""The forms to which some release of tomlkit cannot add an entry: dotted keys, scattered tables,
and a list whose last item has a comment but no comma."""


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path / "pyproject.toml"


def declared():
    return {entry.subject: entry.declarations for entry in default_subjects.entries()["sql"]}


@pytest.mark.parametrize("form", FORMS, ids=range(len(FORMS)))
@pytest.mark.parametrize(
    ("subject", "values"), [("m:f", {"shape": 'é"\x7f'}), ("m:f", MANY), ("m:g", {})], ids=len
)
def test_every_form_is_extended_and_keeps_its_comments(file, form, values, subject):
    file.write_text(BEFORE + form + AFTER)
    try:
        saved = save("sql", subject, values)
    except FarmError as error:
        refusal = str(error)
    else:
        refusal = None
    if refusal:
        assert subject == "m:g"
        assert FORMS.index(form) in NO_SECOND_ENTRY
        assert re.search(r'add { code = "m:g".* to sql in .* yourself', refusal)
        assert file.read_text() == BEFORE + form + AFTER
        return
    assert saved == Saved(file, subject not in form, values)
    assert values.items() <= declared()[subject].items()
    text = file.read_text()
    assert text.startswith(BEFORE)
    assert AFTER in text
    assert re.findall("#.*", text) == re.findall("#.*", BEFORE + form + AFTER)
    inode = file.stat().st_ino
    assert save("sql", subject, values) == Saved(file, False, {})
    assert file.stat().st_ino == inode


def test_a_long_entry_becomes_a_sub_table(file):
    file.write_text(HEADER + "sql = 'm:f'\nkv = 'm:Store'\n" + AFTER)
    save("sql", "m:f", MANY)
    table = '[tool.fuzzfarm.subjects.sql]\ncode = "m:f"\n'
    table += "".join(f"{key} = true\n" for key in MANY)
    assert file.read_text() == f"{HEADER}kv = 'm:Store'\n\n{table}{AFTER}"


def test_only_the_shape_is_replaced_and_lists_only_grow(file):
    entry = "sql = { code = 'm:f?dialect=x', keeps_names = false, only_allow = [%s], shape = %s }\n"
    file.write_text(HEADER + entry % ("'A'", "'a'"))
    values = {"keeps-names": True, "only_allow": ("B", "B"), "shape": "b", "dialect": "y"}
    assert save("sql", "m:f", values).changed == {"only-allow": ["A", "B"], "shape": "b"}
    assert file.read_text() == HEADER + entry % ("'A', \"B\"", '"b"')


def test_a_file_outside_the_packages_is_saved_by_its_path_in_the_root(file, monkeypatch):
    (file.parent / "setup.py").touch()
    (file.parent / "tools").mkdir()
    (file.parent / "tools" / "glue.py").touch()
    monkeypatch.chdir("tools")
    require_writable()
    assert not file.exists()
    save("sql", "glue:f?in=tools", {})
    assert file.read_text() == HEADER + 'sql = "tools/glue.py:f"\n'
    assert not save("sql", "glue:f?in=tools", {}).is_new


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_the_encoding_line_endings_mode_and_link_stay(file, encoding):
    real = file.with_name("real.toml")
    text = f"# é\n{HEADER}kv = 'm:Store'".replace("\n", "\r\n")
    real.write_bytes(text.encode(encoding))
    real.chmod(0o640)
    file.symlink_to(real)
    save("sql", "m:f", {})
    assert real.read_bytes() == f'{text}\r\nsql = "m:f"\r\n'.encode(encoding)
    assert file.is_symlink()
    assert real.stat().st_mode & 0o777 == 0o640


def test_simultaneous_saves_lose_nothing(file):
    names = {f"m:f{number}" for number in range(4)}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda name: save("sql", name, {}), names))
    assert declared().keys() == names


def test_the_wait_for_another_command_ends(file, monkeypatch):
    monkeypatch.setattr(settings_editing, "LOCK_TIMEOUT_S", 0)
    with settings_editing.editing(file), pytest.raises(FarmError, match="another command"):
        save("sql", "m:f", {})


def test_a_wrong_edit_is_not_written(file, monkeypatch):
    file.write_text(HEADER)
    monkeypatch.setattr("tomlkit.dumps", lambda _: "[x]\ny = 1\n")
    with pytest.raises(FarmError, match=r'add { code = "m:f" } to sql'):
        save("sql", "m:f", {})
    assert file.read_text() == HEADER


@pytest.mark.parametrize("text", ["[tool", "tool = 1", "[tool.fuzzfarm]\nsubjects = []"])
def test_unusable_settings_are_reported_in_advance(file, text):
    file.write_text(text)
    with pytest.raises(FarmError, match=r"cannot be read|must be a table"):
        require_writable()


def test_a_read_only_file_is_not_replaced(file, monkeypatch):
    file.write_text(HEADER)
    monkeypatch.setattr(os, "access", lambda path, _: path != file)  # root ignores the mode
    for attempt in (require_writable, lambda: save("sql", "m:f", {})):
        with pytest.raises(FarmError, match="make it writable"):
            attempt()


def test_programs_leave_no_empty_table(file):
    for target in ("sql", "resp"):
        add_program(file, target, {"command": [f"bin/{target}"], "build": "make " * 30})

    headers = re.findall(r"(?m)^\[.*", file.read_text())

    assert headers == ["[tool.fuzzfarm.subjects.sql]", "[tool.fuzzfarm.subjects.resp]"]
