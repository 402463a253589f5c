"""Go's Fuzz functions are found by content, and its corpus files are read and written exactly."""

import pathlib

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.targets.discovery.own_code import selections_of, short_form
from fuzzfarm.targets.frontends.gofuzz import source, values
from fuzzfarm.targets.frontends.gofuzz.describing import describe
from fuzzfarm.targets.support.errors import FarmError

TESTS = """package parser

func FuzzParse(f *testing.F) {}
func FuzzÜber(
    f *check.F,
) {}
func Fuzzy(f *testing.F) {}
func FuzzHelper(data []byte) int { return 0 }
/*
func FuzzComment(f *testing.F) {}
*/
const sample = `
func FuzzText(f *testing.F) {}
`
"""
OTHER = "package lexer\n\nfunc FuzzLex(*testing.F) {}\n"


@pytest.fixture
def module(tmp_path, monkeypatch):
    files = {
        "go.mod": "// the module\nmodule example.test/app\n",
        "parser/parser_test.go": TESTS,
        "parser/old_test.go": f"//go:build ignore\n\n{OTHER}",
        "parser/io_windows_test.go": OTHER,
        "parser/parser.go": 'import "fmt"\nvar a, b = "BEGIN\\n", "bad %q" // "note"\n',
        "build/lexer/any_test.go": OTHER,
        "build/build.go": "package build\n",
        "plain/plain.go": "package plain\n",
        **{f"{it}/x/x_test.go": OTHER for it in ("vendor", "testdata", "_old", ".hidden")},
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.parametrize(
    ("text", "functions"),
    [
        ("./parser/", ["FuzzParse", "FuzzÜber"]),
        ("parser/parser_test.go", ["FuzzParse", "FuzzÜber"]),
        ("./...", ["FuzzLex", "FuzzParse", "FuzzÜber"]),
        ("./parser:FuzzParse", ["FuzzParse"]),
        ("parser:FuzzParse", ["FuzzParse"]),
        ("./...:FuzzLex", ["FuzzLex"]),
    ],
)
@pytest.mark.usefixtures("module")
def test_functions_are_found_by_content(text, functions):
    shown = [short_form(selection).strip("'") for selection in selections_of(text)]
    assert [name.rpartition(":")[2] for name in shown] == functions


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("./parser:FuzzPrase", "name one of FuzzParse"),
        ("./plain", "has no Fuzz function"),
        ("./missing/...", "does not exist"),
    ],
)
@pytest.mark.usefixtures("module")
def test_a_wrong_name_is_explained(text, message):
    with pytest.raises(FarmError, match=message):
        selections_of(text)


@pytest.mark.parametrize(
    ("line", "is_built"),
    [
        ("slow", True),
        ("other", False),
        ("!slow || other", False),
        ("slow || other && other", True),
        ("other && other || slow", True),
        ("(slow || other) && other", False),
        ("!(slow && other) && unix", True),
    ],
)
def test_build_constraints_follow_the_tags(monkeypatch, line, is_built):
    monkeypatch.setenv("GOFLAGS", "-mod=mod -tags=big,slow")
    assert source.is_built("a_test.go", f"//go:build {line}\n\npackage a\n") == is_built


def test_the_project_is_the_module_path(module):
    assert describe("parser?func=FuzzParse").described.project == "example.test/app"
    (module / "go.mod").unlink()
    with pytest.raises(FarmError, match="go mod init"):
        describe("build/lexer?func=FuzzLex")


@pytest.mark.usefixtures("module")
def test_the_dictionary_has_literals_but_no_imports_formats_or_comments():
    assert source.words_in(pathlib.Path("parser")) == [b"BEGIN\n"]


@settings(max_examples=100, deadline=None)
@given(st.binary() | st.integers(0xE000, 0x10FFFF).map(lambda code: chr(code).encode()))
def test_any_bytes_survive_a_corpus_file(data):
    written = (values.Value("[]byte", data), values.Value("int", "-27"))
    assert values.read(values.write(written)) == written


def test_all_spellings_of_go_are_read():
    data = b'go test fuzz v1\r\nstring("\\101\\u00e9\\xff\\"")\r\n\r\n[]byte(`\\n`)\nrune(\')\')\n'
    assert [it.content for it in values.read(data)] == [b'A\xc3\xa9\xff"', b"\\n", "')'"]


@pytest.mark.parametrize("body", [b"", b"int", b'string("\\q")', b'string("\\777")', b"string(1)"])
def test_a_malformed_file_has_no_values(body):
    assert values.show(b"go test fuzz v1\n" + body) is None
