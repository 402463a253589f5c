"""Seeds come from a project's corpus folders, tests, examples and data files."""

import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.targets.frontends.libfuzzer.describing import describe
from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.toolkit import harvest
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.harvest import mining, other_literals
from fuzzfarm.targets.toolkit.harvest.files import locate
from fuzzfarm.targets.toolkit.kinds import Described, Subject

ENTRY = "int LLVMFuzzerTestOneInput(const char *data, long size) {}"
LIBRARY = '''
raise SystemExit("the package must not be imported")

def parse(text):
    """Read a span such as "1h 30m".

    >>> parse("from a doctest")
    """
'''
TESTS = """
import io, pytest
from spans import parse as read

TABLE = {"from a table": 1}

@pytest.mark.parametrize("expected, text", [("a result", "row 1"), pytest.param(2, "row 2")])
def test_rows(expected, text):
    assert read(text) == expected

def test_calls():
    twice = "ab" * 2 + "c"
    read(twice), read(io.StringIO("in a stream")), read(bytes.fromhex("00ff")), read("\\ud800")
    for text, number in TABLE.items():
        read(text)

def test_other():
    assert "elsewhere in a test"
"""


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def collect(root, package=None):
    settings = {"module": "spans", "qualname": "parse"}
    described = Described(project="spans", settings=settings, folders=(str(root),))
    return harvest.of(Subject("", "", package, ("spans",), described=described))


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setattr(user_cache, "folder", lambda: tmp_path / "cache")
    root = tmp_path / "project"
    write(root, {"pyproject.toml": "", "spans/__init__.py": LIBRARY, "tests/test_it.py": TESTS})
    monkeypatch.chdir(root)
    return root


def test_arguments_come_before_other_literals_and_data_files(project):
    write(project, {"tests/data/one.span": "a file", "README.md": "```py\nparse('shown')\n```\n"})
    found = collect(project)
    assert set(found[:9]) == {
        b"row 1",
        b"row 2",
        b"ababc",
        b"in a stream",
        b"\0\xff",
        b"\xed\xa0\x80",
        b"from a table",
        b"from a doctest",
        b"shown",
    }
    order = [found.index(it) for it in (b"1h 30m", b"a file", b"elsewhere in a test")]
    assert order == sorted(order)
    assert "spans" not in sys.modules


def test_an_installed_package_gives_its_readme_but_not_the_tests_around_it(project, monkeypatch):
    site = project.parent / "site-packages"
    metadata = "Name: spans\nVersion: 1\n\n>>> spans.parse('from the index')\n"
    write(site, {"spans-1.dist-info/METADATA": metadata})
    (project / "spans").rename(site / "spans")
    monkeypatch.syspath_prepend(site)
    assert set(collect(site, "spans")) == {b"from the index", b"from a doctest", b"1h 30m"}


@pytest.mark.parametrize("has_git", [True, False])
def test_secret_hidden_ignored_and_linked_files_are_no_seeds(project, monkeypatch, has_git):
    write(
        project,
        {
            ".gitignore": "local/\n*.dump\n",
            "notes.json": "private: outside the tests",
            "tests/.hidden": "private: hidden",
            "tests/local/one.txt": "private: ignored folder",
            "tests/users.dump": "private: ignored name",
            "tests/server.pem": "private: key file",
            "tests/login.ini": "private = 1\npassword = dummy-4711",
            "tests/mail.txt": "private: dummy-from-the-environment",
            "tests/test_login.py": "import spans\nAPI_KEY = 'private 1'\nf(password='private 2')",
            "tests/fine.txt": "harmless",
        },
    )
    (project / "tests/link.txt").symlink_to(project / "notes.json")
    if has_git:
        subprocess.run(["git", "init", "-q"], check=True)
    else:
        monkeypatch.setenv("PATH", "")
    masker = masking.Masker({"TOKEN": ("dummy-from-the-environment",)})
    monkeypatch.setattr(masking, "current", lambda: masker)
    found = collect(project)
    assert b"harmless" in found
    assert [it for it in found if b"private" in it] == []


def test_the_number_and_size_of_seeds_are_bounded(project):
    calls = "".join(f"parse('input {number}')\n" for number in range(1000))
    large = "parse('a' * 10**12), parse('a' * 999999999999)"
    write(project, {"tests/test_many.py": calls + large, "tests/big.txt": "x" * 10_000})
    write(project, {"tests/huge.txt": "x" * (mining.SAMPLE_BYTES + 1)})
    write(project, {"tests/test_broken.py": "parse(("})
    found = collect(project)
    assert 250 <= len(found) <= mining.MOST_SEEDS + 1
    assert [len(it) for it in found if len(it) >= 100] == [10_000]


def test_files_are_read_again_only_after_a_change(project, monkeypatch):
    first = collect(project)
    with monkeypatch.context() as patch:
        patch.delattr(mining.Miner, "seeds")
        assert collect(project) == first
    for file in pathlib.Path(user_cache.folder(), user_cache.SEEDS).iterdir():
        file.write_text("damaged")
    assert collect(project) == first
    write(project, {"tests/test_it.py": "parse('edited')"})
    assert b"edited" in collect(project)
    write(project, {"tests/test_new.py": "parse('added')"})
    assert b"added" in collect(project)


def test_the_projects_version_of_a_library_wins_over_an_imported_one(tmp_path, monkeypatch):
    (tmp_path / "pluggy").mkdir()
    (tmp_path / "pluggy/__init__.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    assert "pluggy" in sys.modules
    assert locate("pluggy") == tmp_path / "pluggy"


@pytest.mark.parametrize(
    ("suffix", "code", "expected"),
    [
        (".rs", r'f("a\n\u{e9}", b"\xff\0");', ["a\né".encode(), b"\xff\0"]),
        (".rs", 'f(r#"say "\\n""#); g(br"\\d");', [b'say "\\n"', b"\\d"]),
        (".rs", "fn f<'a>(x: &'a str) { g('\"'); h(\"one \\\n    two\"); }", [b"one two"]),
        (".rs", '/// "doc"\nlet m = [0x00u8, 0x61, // magic\n 0x73, 109];', [b"\0asm"]),
        (".rs", 'let password: &str = "hunter22"; let sizes = [1, 2, 3, 4, 5];', []),
        (".go", 'import (\n\t"os"\n)\nvar a = `x\\n` + "\\101"', [b"x\\nA"]),
        (".go", 'func FuzzA(f *testing.F) {\n\tf.Add("own")\n}\nvar b = "b"', [b"b"]),
        (".go", 'func f() { t.Errorf("got %v", g("in")); apiKey := "k" }', [b"in"]),
        (".c", '#include "a.h"\n/* "no" */ f("a" "\\x62"\n  "c", \'"\');', [b"abc"]),
        (".cc", 'f(R"x(a\\")b)x"); g(u8"c");', [b'a\\")b', b"c"]),
        (".js", "import a from 'a'; it('x', () => f(/\"/, 'it\\'s')); g(`t\n`)", [b"it's", b"t\n"]),
        (".ts", 'const o = { "secret": "s3cr3t", sql: "SELECT 1" };', [b"secret", b"SELECT 1"]),
        (".c", 'f("never closed', []),
        pytest.param(".c", 'f("' + '\\"' * 50_000, [], id="escapes without an end"),
        pytest.param(".c", f'f("{"a" * 50_000}");', [b"a" * 50_000], id="a long word"),
    ],
)
def test_literals_in_other_languages(suffix, code, expected):
    assert list(other_literals.in_source(code, suffix)) == expected


def of_binary(root, name="build/fuzz_parse"):
    write(root, {name: ""})
    return describe(name)


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (["fuzz/corpus/a"], ["fuzz/corpus"]),
        (["fuzz/in/a", "fuzz/seeds/b"], ["fuzz/seeds", "fuzz/in"]),
        (["fuzz/corpus/a", "fuzz/corpus/more/b"], ["fuzz/corpus"]),
        (["fuzz/corpus/a", "fuzz/corpus/parse/b", "fuzz/corpus/print/c"], ["fuzz/corpus/parse"]),
        (["fuzz/corpus/a", "fuzz/corpus/fuzz_print/b"], []),
        (["fuzz/corpus/.keep", "fuzz/fuzz_print_corpus/b"], []),
        (["fuzz/fuzz_parse_corpus/a", "fuzz/seeds/b"], ["fuzz/fuzz_parse_corpus"]),
        (["fuzz/fuzz_parse_seed_corpus.zip"], ["fuzz/fuzz_parse_seed_corpus.zip"]),
        (["corpus/fuzz_parse/a"], ["corpus/fuzz_parse"]),
        (["build/corpus/a"], ["build/corpus"]),
    ],
)
def test_folders_beside_a_binary_or_its_source(project, files, expected):
    write(project, dict.fromkeys(("fuzz/fuzz_parse.c", "fuzz/fuzz_print.c"), ENTRY))
    write(project, {".gitignore": "corpus\n", **dict.fromkeys(files, "seed")})
    assert of_binary(project).described.settings["seeds"] == [str(project / it) for it in expected]


def test_a_shared_folder_gives_no_credential_and_no_file_from_outside(project, capsys):
    write(project, {"fuzz/fuzz_parse.c": ENTRY, "fuzz/corpus/a": "a", "fuzz/corpus/id_rsa": "key"})
    write(project, {"inside": "b", "../outside/c": "c"})
    (project / "fuzz/corpus/b").symlink_to("../../inside")
    (project / "fuzz/corpus/c").symlink_to("../../../outside/c")
    (project / "fuzz/seeds").symlink_to("../../outside")
    assert list(companions.collect(of_binary(project))) == [b"a", b"b"]
    assert capsys.readouterr().err.count("left out") == 2


def test_a_binary_gets_the_tests_of_any_language_but_nothing_of_other_harnesses(project):
    wanted = {
        "src/lib.rs": 'const A: &str = "no";\n#[cfg(test)]\nmod tests { const B: &str = "yes 1"; }',
        "lib_test.go": 'var a = "yes 2"',
        "web/__tests__/a.js": "f('yes 3')",
        "src/test_lib.c": 'char *a = "yes 4";',
        "fuzz/testdata/a.bin": "yes 5",
        "tests/fixtures/program.c": "yes 6",
        "tests/corpus/shared": "yes 7",
    }
    unwanted = ["node_modules/a/test/a", "target/tests/a", "vendor/a/tests/a", "tests/Makefile"]
    unwanted += ["tests/corpus/print/a", "testdata/fuzz/FuzzPrint/a", "tests/fuzz_print_corpus/a"]
    write(project, {"Cargo.toml": "", "tests/test_it.py": "", **wanted})
    write(project, {"tests/fuzz_print.c": f'{ENTRY} char *a = "no";', "src/a.c": 'char *a = "no";'})
    write(project, dict.fromkeys(unwanted, "no"))
    assert sorted(harvest.of(of_binary(project))) == [b"yes %d" % it for it in range(1, 8)]
