"""The entry of a program in the settings, and the subject that it selects."""

import pathlib

import pytest

from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.program import settings


@pytest.fixture
def selecting(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def selected(line, selection):
        (tmp_path / "pyproject.toml").write_text(f"[tool.fuzzfarm.subjects]\n{line}\n")
        return select([selection], discover())

    return selected


@pytest.mark.parametrize(
    ("command", "name"),
    [
        (["target/debug/examples/fuzz"], "fuzz"),
        (["{project}/target/release/examples/fuzz", "--level", "0.5"], "fuzz"),
        (["node", "--max-old-space-size=512", "fuzz/2-sql.mjs"], "_2_sql"),
        (["env", "A=b/c", "./import"], "_import"),
        (["digest"], "digest"),
    ],
)
def test_the_name_is_the_stem_of_the_program_or_the_script(command, name):
    assert settings.read({"command": command}, pathlib.Path(), "").name == name


def test_a_program_is_selected_without_building_or_starting_it(selecting):
    line = 'sql = { command = ["./fuzz"], build = "exit 1", dialect = "mysql" }'
    (item,) = selecting(line, "sql:total")
    assert item.name == "sql:total@code://program:fuzz"
    assert (item.program.build, item.command) == ("exit 1", ("./fuzz",))
    assert item.subject.described.settings["declarations"] == ['dialect = "mysql"']


def test_a_python_module_may_still_be_named_program(selecting, tmp_path):
    (tmp_path / "program.py").write_text("def normalize(sql): ...")
    (item,) = selecting('sql = "program:normalize"', "sql:total")
    assert (item.program, item.subject.instrument) == (None, ("program",))


def test_one_program_may_offer_several_operations(selecting):
    entries = (
        f'{{ command = ["./db"], operation = "{it}" }}' for it in ("classify", "read_packet")
    )
    items = selecting(f"mysql = [{', '.join(entries)}]", "mysql:packets")
    assert [item.program.subject for item in items] == [
        "program:db.classify",
        "program:db.read_packet",
    ]


@pytest.mark.parametrize(
    ("line", "selection", "message"),
    [
        ("sql = { command = [] }", "sql", "command is empty"),
        ('sql = { command = "./fuzz" }', "sql", "has the wrong type"),
        ('sql = { command = ["./a"], code = "a:b" }', "sql", "both code and command"),
        ('sql = { command = ["./a"], name = "a b" }', "sql", "write 'a_b'"),
        ('sql = { command = ["./a"], memory-mib = 0 }', "sql", "more than 0"),
        ('sql = { command = ["./a"], glue = "a" }', "sql", "is no source file"),
        ('sql = { command = ["./a"], operation = "b" }', "sql", "choose from normalize"),
        ('sql = [{ command = ["./a"] }, { command = ["b/a"] }]', "sql", "program:a twice"),
        ('kv = { command = ["./a"], max-memory = 4096 }', "kv", "only Python code"),
    ],
)
def test_a_mistake_is_one_line(selecting, line, selection, message):
    with pytest.raises(FarmError, match=message) as raised:
        selecting(line, selection)
    assert "\n" not in str(raised.value)
