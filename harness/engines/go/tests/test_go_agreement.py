"""A Fuzz function sees the same world, and fails on the same inputs, as under `go test`."""

from __future__ import annotations

import json
import pathlib
import subprocess

import pytest

from fuzzfarm.harness.engines.go import mirror
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.gofuzz import values
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import repository, require

TESTS = """package p

import (
	"io/fs"
	"math/rand"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
)

var isOfHooks = regexp.MustCompile(`\\.(fuzz)?farm[A-Z]`)

// strays returns the stacks of all goroutines, as goleak reads them, if one is of the hooks.
func strays() string {
	buffer := make([]byte, 1<<16)
	if stacks := string(buffer[:runtime.Stack(buffer, true)]); isOfHooks.MatchString(stacks) {
		return stacks
	}
	return ""
}

func TestMain(m *testing.M) {
	code := m.Run()
	if strays() != "" {
		code = 1
	}
	os.Exit(code)
}

func FuzzWorld(f *testing.F) {
	seeds := 0
	for _, top := range []string{"testdata", "../../vectors"} {
		filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				seeds++
				f.Add(path)
			}
			return nil
		})
	}
	if _, err := os.Stat("testdata/fuzz"); seeds != 2 || err == nil {
		f.Fatal("seeds:", seeds, err)
	}
	f.Fuzz(func(t *testing.T, _ string) {
		if found := strays(); found != "" {
			t.Fatal(found)
		}
	})
}

func FuzzAllergic(f *testing.F) {
	f.Add("x")
	f.Add("bug")
	f.Fuzz(func(t *testing.T, text string) {
		if os.Getenv("FUZZFARM_TIMEOUT_MS") != "" {
			t.Fatal("the hooks are active")
		}
		if text == "bug" {
			panic("a real bug")
		}
	})
}

func FuzzFlaky(f *testing.F) {
	f.Fuzz(func(t *testing.T, _ bool) {
		if rand.Intn(2) == 0 {
			t.Fatal("unlucky")
		}
	})
}

func down(depth int, text string) int {
	if depth == 0 {
		return 0
	}
	return down(depth-1, text) + 1
}

func FuzzDeep(f *testing.F) {
	f.Add(true)
	f.Fuzz(func(t *testing.T, isDeep bool) {
		if isDeep {
			down(3_000_000, "")
		}
	})
}

func FuzzChatty(f *testing.F) {
	f.Add("a")
	f.Add("bb")
	f.Fuzz(func(t *testing.T, text string) {
		for line := 0; line < 70; line++ {
			t.Log("checking")
		}
		if text == "a" {
			t.Fatal("cannot encode")
		}
		if text == "bb" {
			t.Fatal("totals differ")
		}
	})
}

func FuzzWordy(f *testing.F) {
	for number := range problems {
		f.Add(number + 1000)
	}
	f.Fuzz(func(t *testing.T, number int) {
		if number -= 1000; number >= 0 && number < len(problems) {
			t.Fatalf("cannot read: %s", problems[number])
		}
	})
}

var signs int

func FuzzLong(f *testing.F) {
	f.Add(make([]byte, 3000))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, it := range data {
			if it > 127 {
				signs++
				break
			}
		}
	})
}

func FuzzSpin(f *testing.F) {
	f.Add(SPIN_SEED)
	f.Fuzz(func(t *testing.T, number int) {
		for number > 50 {
		}
	})
}
"""
ANIMALS = ("ant", "bee", "cat", "dog", "eel", "fox", "gnu", "hen", "ibis", "jay", "koala", "lynx")
PROBLEMS = ", ".join(f'"{it} is missing"' for it in ANIMALS)
FILES = {
    "m/p/p.go": f"package p\n\nvar problems = []string{{{PROBLEMS}}}\n",
    "vectors/deep/one": "1",
    "m/go.mod": "module example.test/m\n\ngo 1.22\n",
    "m/p/p_test.go": TESTS.replace("SPIN_SEED", "0"),
    "m/p/testdata/valid/two": "2",
}


@pytest.fixture
def farm(tmp_path):
    require("go")
    caches = subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"])
    project = repository(tmp_path / "repository", FILES) / "m"
    return Farm(tmp_path / "home", project, variables=json.loads(caches))


def replay(farm, function, *arguments):
    path = farm.home.with_name("input")
    path.write_bytes(values.write(arguments))
    return farm.fuzz("replay", f"./p:{function}", str(path))


@pytest.mark.nightly
def test_a_test_finds_its_files_and_no_goroutine_of_the_hooks(farm):
    done = farm.fuzz("run", "./p:FuzzWorld", "--executions", "20", "--jobs", "1")
    assert done.code == 0, done.stdout + done.stderr
    assert "hooks" not in done.stdout


@pytest.mark.parametrize("has_hooks", [True, False])
def test_the_mirror_copies_what_tests_name_and_links_the_rest(tmp_path, has_hooks):
    more = {"m/p/testdata/.env": "", "m/p/testdata/fuzz/FuzzWorld/old": "", "other/three": "3"}
    top = repository(tmp_path / "repository", FILES | more)
    root = top / ".fuzz/scratch"
    root.mkdir(parents=True)
    settings = {"folder": f"{top}/m/p", "module": f"{top}/m", "function": "FuzzWorld"}
    package, inputs = mirror.create(GoSettings(**settings, has_hooks=has_hooks), root)

    def is_copy(name: str) -> bool:
        return pathlib.Path(package, name).resolve(strict=True).is_relative_to(root)

    assert is_copy("testdata/valid/two")
    assert is_copy("../../vectors/deep/one")
    assert not is_copy("../../other/three")
    assert not is_copy("testdata/.env")
    assert not (package / "../../.fuzz").exists()
    assert not any(inputs.iterdir())
    assert (package / "testdata/fuzz/FuzzWorld/old").exists() == has_hooks


def test_the_corpus_is_not_copied_for_tests_that_walk_no_folder(tmp_path):
    more = {"m/p/p_test.go": "package p\n", "m/p/testdata/fuzz/FuzzWorld/old": ""}
    top = repository(tmp_path / "repository", FILES | more)
    settings = {"folder": f"{top}/m/p", "module": f"{top}/m", "function": "FuzzWorld"}
    package, _ = mirror.create(GoSettings(**settings, has_hooks=True), tmp_path / "scratch")
    corpora = package / "testdata/fuzz"
    assert not corpora.is_symlink()
    assert (corpora / "FuzzWorld").is_symlink()


@pytest.mark.integration
def test_a_failure_that_needs_the_hooks_is_no_crash_and_hides_none(farm):
    done = farm.fuzz("run", "./p:FuzzAllergic", "--executions", "300", "--jobs", "1")
    ((title, state),) = [(it["title"], it["state"]) for it in farm.crashes.values()]
    assert "a real bug" in title
    assert state == "confirmed"
    assert (done.stdout + done.stderr).count("only under fuzzfarm's hooks") == 1
    assert replay(farm, "FuzzAllergic", values.Value("string", b"x")).code == 0


@pytest.mark.nightly
def test_a_flaky_failure_is_not_blamed_on_the_hooks(farm):
    done = farm.fuzz("run", "./p:FuzzFlaky", "--executions", "50", "--jobs", "1")
    assert ["unlucky" in it["title"] for it in farm.crashes.values()] == [True]
    assert "hooks" not in done.stdout


@pytest.mark.nightly
def test_a_recursion_that_fits_the_stack_of_go_is_no_crash(farm):
    done = farm.fuzz("run", "./p:FuzzDeep", "--executions", "8", "--jobs", "1")
    assert (done.code, farm.crashes) == (0, {})
    assert replay(farm, "FuzzDeep", values.Value("bool", "true")).code == 0


@pytest.mark.nightly
def test_a_long_log_does_not_merge_two_failures(farm):
    farm.fuzz("run", "./p:FuzzChatty", "--executions", "2", "--jobs", "1")
    titles = sorted(it["title"].rpartition(": ")[2] for it in farm.crashes.values())
    assert titles == ["cannot encode", "totals differ"]


@pytest.mark.nightly
def test_the_coordinator_hides_no_failure_behind_another_of_the_same_statement(farm):
    farm.fuzz("run", "./p:FuzzWordy", "--executions", "12", "--jobs", "1")
    assert len(farm.crashes) == len(ANIMALS)


@pytest.mark.nightly
def test_a_new_input_loses_what_its_coverage_does_not_need(farm):
    assert farm.fuzz("run", "./p:FuzzLong", "--executions", "1000", "--jobs", "1").code == 0
    kept = [values.read(it.read_bytes()) for it in farm.home.glob("corpus/gofuzz/fuzz*/*")]
    assert any(len(it.content) < 32 and max(it.content, default=0) > 127 for (it,) in kept)


@pytest.mark.nightly
@pytest.mark.parametrize("seed", ["0", "51"], ids=["postponed", "in progress"])
def test_a_hang_that_outlasts_the_budget_is_found(farm, seed):
    (farm.project / "p/p_test.go").write_text(TESTS.replace("SPIN_SEED", seed))
    done = farm.fuzz("run", "./p:FuzzSpin", "--seconds", "3", "--jobs", "1")
    assert done.code == 1, done.stdout + done.stderr
    assert [(it["kind"], it["state"]) for it in farm.crashes.values()] == [("hang", "confirmed")]
