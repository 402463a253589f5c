"""The files that `fuzz new --language` writes, and the literals of findings, in real compilers."""

import subprocess
import tomllib

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.targets.toolkit.program import calling, languages, settings
from fuzzfarm.targets.toolkit.program.outcomes import ProgramError
from fuzzfarm.targets.toolkit.program.wire import Request
from fuzzfarm.targets.toolkit.references import load

pytestmark = pytest.mark.integration

TARGETS = ("sql", "resp", "path", "mysql", "wasm", "kv", "gossip", "scheduler")
TEXTS = ("", 'a"\\\n\r\t\0001??/', "é\u200b\U000e0001\x7f", "(" * 200 + "1", "a" + "b" * 300 + "c")
DATA = (b"", bytes(range(256)), b"\xff1a", b"*1\r\n" * 100 + b":0", b"x" + b"\0" * 300)


def entries(farm):
    table = tomllib.loads((farm.project / "pyproject.toml").read_text())["tool"]["fuzzfarm"]
    for value in table["subjects"].values():
        yield from value if isinstance(value, list) else [value]


def shell(farm, command):
    options = {"cwd": farm.project, "env": farm.environment(), "capture_output": True, "text": True}
    done = subprocess.run(command, shell=True, check=False, **options)
    assert (done.returncode, "warning" in done.stderr) == (0, False), done.stderr
    return done.stdout


@pytest.mark.parametrize("language", languages.LANGUAGES)
def test_each_glue_builds_without_a_warning_and_lists_its_operations(tmp_path, language):
    farm = programs.empty_project(tmp_path, language)
    interfaces = []
    for target in TARGETS:
        for interface in load(f"fuzzfarm.targets.{target}.subjects.program:INTERFACES"):
            done = farm.fuzz("new", target, "--language", language, "--operation", interface.name)
            assert done.code == 0, done.stderr
            interfaces.append(interface)
    names = set()
    for entry in entries(farm):
        shell(farm, entry.get("build", "true").replace("cc -g", "cc -Wall -g"))
        program = calling.Program(settings.read(entry, farm.project, ""))
        try:
            assert program.greeting.language == language
            names |= program.greeting.operations
            if "normalize" in program.greeting.operations:
                with pytest.raises(ProgramError, match="normalize: fill it in, in "):
                    program.call(Request("normalize", 0, ("a",)))
        finally:
            program.close()
    assert names == {it.name for one in interfaces for it in one.operations if not it.is_optional}
    assert "bin/" not in programs.git(farm.project, "status", "--porcelain", "--untracked-files")


PRINTING = {
    "rust": (
        "fn main() {",
        "fn text(it: &str) {{ data(it.as_bytes()) }}\n"
        'fn data(it: &[u8]) {{ println!("{{}}", Value::from(it).0) }}\n'
        "fn main() {{\n{}\n}}\nfn serve() {{",
    ),
    "go": (
        "func main() {",
        'func text(it string) {{ fmt.Printf("x%x\\n", it) }}\n'
        "func data(it []byte) {{ text(string(it)) }}\nfunc main() {{\n{}\n}}\nfunc serve() {{",
    ),
    "c": (
        "int main(void) {",
        "#define text data\nvoid data(fuzz_data it) {{ it = fuzz_bytes(it.data, it.size).words;\n"
        'printf("%.*s\\n", (int)it.size, it.data); }}\n'
        "int main(void) {{\n{}\nfflush(stdout); _Exit(0);",
    ),
    "javascript": (
        "const requests =",
        "const text = (it) => console.log(`x${{hex(it)}}`), data = text;\n"
        "{}\nprocess.exit(0);\nconst requests =",
    ),
}


@pytest.mark.parametrize("library", programs.NORMALIZERS, ids=lambda it: it.language)
def test_a_literal_has_the_value_that_was_sent(tmp_path, library):
    farm = programs.empty_project(tmp_path, library.language)
    (farm.project / library.file).write_text(library.source)
    glue = programs.add_glue(farm, library)
    language = languages.named(library.language)
    calls = [f"text({language.argument(text)});" for text in TEXTS]
    calls += (f"data({language.argument(data)});" for data in DATA)
    old, new = PRINTING[library.language]
    programs.replace(glue, old, new.format("\n".join(calls)))
    (entry,) = entries(farm)
    printed = shell(farm, f"{entry.get('build', 'true')} && {' '.join(entry['command'])}")
    assert [bytes.fromhex(it[1:]) for it in printed.split()] == [*map(str.encode, TEXTS), *DATA]


@pytest.mark.core
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("rows --language c", "rows is no built-in target that tests a program"),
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
