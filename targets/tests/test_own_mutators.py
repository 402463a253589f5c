"""A bug in a built-in mutator costs a user one input, and the farm searches for such bugs."""

import random
import shutil

import pytest

from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.harness.tests.test_contract_runs import SHORT, Project
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.tests.mutator_checks import check
from fuzzfarm.targets.toolkit import formats, mutator_errors
from fuzzfarm.targets.toolkit.kinds import Fuzz, Inputs
from fuzzfarm.targets.toolkit.references import load

BREAKS = {
    "grammar": "from fuzzfarm.targets.toolkit.grammar import Grammar as kind\nname = 'mutate'",
    "words": "from fuzzfarm.harness.engines.byte_mutation.words import Words as kind\n"
    "name = 'with_word'",
}
TARGET = '''"""One of the farm's own mutators."""

from fuzzfarm import Fuzz, Subject, Target
from fuzzfarm.targets.toolkit.references import load

TARGET = Target(
    subjects={{"own": Subject("examples.own:make", "a mutator", instrument=({package!r},))}},
    checks={{"any": Fuzz("fuzzfarm.targets.tests.mutator_checks:check", "no error", {mutate!r})}},
)


def make():
    return [name and load(name) for name in ({mutate!r}, {tokens!r})]
'''


def built_in():
    """Return the seeds of each built-in pair of a mutator and a tokenizer."""
    found = {}
    for target in discover().found.values():
        checks = [one for one in target.target.checks.values() if isinstance(one, Fuzz)]
        for inputs in (
            one.inputs(each) for one in checks for each in target.target.subjects.values()
        ):
            if target.built_in and (inputs.mutate or inputs.tokens):
                found[inputs.mutate, inputs.tokens] = target.corpus / inputs.seeds
    corpus = discover().found["resp"].corpus.parent
    for form in formats.FORMATS.values():
        inputs = Inputs("", grammar=f"fuzzfarm.targets.{form.grammar}").parts()
        found.setdefault((inputs.mutate, inputs.tokens), corpus / (form.seeds or "none"))
    return found


BUILT_IN = built_in()
EACH = pytest.mark.parametrize(
    "pair", BUILT_IN, ids=lambda pair: (pair[0] or pair[1]).removeprefix("fuzzfarm.targets.")
)


def search(tmp_path, pair, *budget):
    mutate, tokens = pair
    project = write_project(tmp_path / "project", {"own": Example("")})
    package = (mutate or tokens).partition(":")[0].rpartition(".")[0]
    source = TARGET.format(package=package, mutate=mutate, tokens=tokens)
    (project / "examples/own/__init__.py").write_text(source)
    if pair in BUILT_IN and BUILT_IN[pair].is_dir():
        shutil.copytree(BUILT_IN[pair], project / "examples/own/corpus/seeds", dirs_exist_ok=True)
    return Farm(tmp_path / "home", project).fuzz("run", "own", "--jobs", "1", "-v", *budget)


@pytest.mark.nightly
@EACH
def test_the_farm_finds_no_error_in_a_mutator_or_tokenizer(tmp_path, pair):
    done = search(tmp_path, pair, "--seconds", "20")
    assert done.code == 0, done.stdout + done.stderr
    assert mutator_errors.WARNING not in done.stdout


@pytest.mark.integration
@EACH
def test_a_mutator_and_its_tokenizer_take_any_bytes(pair):
    rng = random.Random(1)
    for size in range(30):
        check(rng.randbytes(size), [name and load(name) for name in pair])


@pytest.mark.integration
def test_that_search_fails_for_a_tokenizer_that_raises(tmp_path):
    done = search(tmp_path, (None, "email.utils:unquote"), "--executions", "200")
    assert done.code == 1, done.stdout + done.stderr


@pytest.mark.nightly
@pytest.mark.parametrize("broken", BREAKS)
def test_an_error_in_our_mutator_gives_a_warning_and_a_verdict(tmp_path, broken):
    breaking = f"import os\n{BREAKS[broken]}\nsetattr(kind, name, lambda *_: bytes(1 << 70))"
    project = Project(tmp_path, "path", edit=("import os", breaking))
    with (project.farm.project / "part.py").open("a") as file:
        file.write("LIMIT = 1\n")
    for command in (("run",), ("gate", "--base", "HEAD")):
        done = project.farm.fuzz(*command, "path:contain", *SHORT, "--executions", "3000")
        output = " ".join((done.stdout + done.stderr).split())
        assert done.code == 0, output
        assert f"{mutator_errors.WARNING} (please report OverflowError at" in output
        assert "hangs or" not in output
