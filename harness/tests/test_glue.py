"""The files that `fuzz new --language` writes, and the literals of findings, in real compilers."""

import pathlib

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.targets.tests.own_code import interfaces_of
from fuzzfarm.targets.toolkit.program import calling, languages
from fuzzfarm.targets.toolkit.program.outcomes import ProgramError
from fuzzfarm.targets.toolkit.program.wire import Request

pytestmark = pytest.mark.integration

TARGETS = ("sql", "resp", "path", "mysql", "wasm", "kv", "gossip", "scheduler", "functions")
TEXTS = ("", 'a"\\\n\r\t\0001??/', "é\u200b\U000e0001\x7f", "(" * 200 + "1", "a" + "b" * 300 + "c")
DATA = (b"", bytes(range(256)), b"\xff1a", b"*1\r\n" * 100 + b":0", b"x" + b"\0" * 300)


@pytest.mark.nightly
@pytest.mark.parametrize("language", languages.LANGUAGES)
def test_each_glue_builds_without_a_warning_and_lists_its_operations(tmp_path, language):
    farm = programs.empty_project(tmp_path, language)
    interfaces = []
    for target in TARGETS:
        for interface in interfaces_of(target):
            done = farm.fuzz("new", target, "--language", language, "--operation", interface.name)
            assert done.code == 0, done.stderr
            interfaces.append(interface)
    names = set()
    for target, entry in programs.entries(farm):
        assert len((farm.project / entry["glue"]).read_text().splitlines()) <= 70
        program = calling.Program(programs.built(farm, entry, target))
        try:
            assert program.greeting.language == language
            names |= program.greeting.operations
            if "normalize" in program.greeting.operations:
                with pytest.raises(ProgramError, match="normalize: fill it in, in "):
                    program.call(Request("normalize", 0, ("a",)))
        finally:
            program.close()
    operations = (operation for interface in interfaces for operation in interface.operations)
    assert names == {operation.name for operation in operations if not operation.is_optional}
    untracked = programs.git(farm.project, "ls-files", "--others", "--exclude-standard", "fuzz")
    own = {entry["glue"] for _, entry in programs.entries(farm)}
    others = {pathlib.Path(name).name for name in set(untracked.split()) - own}
    assert others <= {".gitignore", "Cargo.toml"}


PRINTING = {
    "rust": "fn text(text: &str) { data(text.as_bytes()) }\n"
    'fn data(data: &[u8]) { println!("{}", Value::from(data).0) }',
    "go": "func text(text string) { data([]byte(text)) }\nfunc data(data []byte) {\n"
    'os.Stdout.WriteString("x")\nfor _, b := range data { digits := "0123456789abcdef"\n'
    'os.Stdout.Write([]byte{digits[b>>4], digits[b&15]}) }\nos.Stdout.WriteString("\\n") }',
    "c": "#define text data\nvoid data(fuzz_data data) {\n"
    "data = fuzz_bytes(data.data, data.size).words;\n"
    'printf("%.*s\\n", (int)data.size, data.data); }',
    "javascript": "function text(text) { data(Buffer.from(text)); }\n"
    'function data(data) { console.log(`x${data.toString("hex")}`); }',
}


@pytest.mark.parametrize("library", programs.NORMALIZERS, ids=lambda it: it.language)
def test_a_literal_has_the_value_that_was_sent(tmp_path, library):
    farm = programs.empty_project(tmp_path, library.language)
    (farm.project / library.file).write_text(library.source)
    programs.add_glue(farm, library)
    language = languages.named(library.language)
    calls = [f"text({language.argument(text)});" for text in TEXTS]
    calls += (f"data({language.argument(data)});" for data in DATA)
    printed = programs.run_pasted(farm, library, calls, PRINTING[library.language]).stdout
    assert [bytes.fromhex(it[1:]) for it in printed.split()] == [*map(str.encode, TEXTS), *DATA]


@pytest.mark.core
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("rows --language c", "rows is no target that tests a program"),
        ("sql --language c --operation parse", "choose from normalize"),
        ("sql --operation normalize", "add --language"),
        ("sql --language rust", "there is no Cargo.toml here"),
        ("sql --language go", "there is no go.mod here"),
    ],
)
def test_a_mistake_is_one_line_and_writes_nothing(tmp_path, arguments, message):
    farm = programs.empty_project(tmp_path, "c")
    done = farm.fuzz("new", *arguments.split())
    assert (done.code, message in done.line) == (2, True)
    assert [path.name for path in farm.project.iterdir()] == [".git"]


def test_settings_and_a_filled_glue_are_kept(tmp_path):
    farm = programs.empty_project(tmp_path, "c")
    before = '# mine\n[tool.fuzzfarm.subjects]\nsql = "hiredis"  # too\n'
    (farm.project / "pyproject.toml").write_text(before)
    glue = programs.add_glue(farm, programs.SQL_IN_C)
    filled = glue.read_text()
    assert "already exists" in farm.fuzz("new", "sql", "--language", "c").line
    assert glue.read_text() == filled
    text = (farm.project / "pyproject.toml").read_text()
    assert ("# mine" in text, "hiredis" in text, text.count("command = ")) == (True, True, 1)


def test_the_advice_for_another_operation_works(tmp_path):
    farm = programs.empty_project(tmp_path, "c")
    lines = farm.fuzz("new", "resp", "--language", "c").stderr.splitlines()
    assert "the glue calls a function like parse(data)" in lines
    other = "an object with the methods new, feed, close"
    assert f"run this again with --operation parser for {other}" in lines
    assert farm.fuzz("new", "resp", "--language", "c", "--operation", "parser").code == 0
    assert (farm.project / "pyproject.toml").read_text().count("command = ") == 2


def test_a_crate_without_a_library_gets_advice(tmp_path):
    farm = programs.empty_project(tmp_path, "rust")
    assert "src/lib.rs" not in farm.fuzz("new", "sql", "--language", "rust").stderr
    (farm.project / "src/lib.rs").rename(farm.project / "src/main.rs")
    assert "src/lib.rs" in farm.fuzz("new", "wasm", "--language", "rust").stderr


@pytest.mark.nightly
def test_the_calls_of_a_finding_compile_if_the_glue_follows_gos_spelling(tmp_path):
    farm = programs.project_of(tmp_path, programs.KV_IN_GO)
    programs.replace(farm.project / "fuzz/fuzz_kv/main.go", ") setWithTtl(", ") setWithTTL(")
    calls = ['newStore().setWithTtl("a", []byte("x"), 2000)']
    assert programs.run_pasted(farm, programs.KV_IN_GO, calls).returncode == 0
