"""`fuzz bench subjects` on a small release, and the sets that it ships with."""

import collections
import json

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.reports.bench.subjects import table
from fuzzfarm.reports.bench.subjects.catalog import SETS, PackageSet
from fuzzfarm.reports.bench.subjects.measuring import HARMLESS, Tool, Verdict
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.rule_tables import PARSER_TARGETS
from fuzzfarm.triage.tests.fizz import write_wheel

RESOLVER = """\
from os.path import normpath


def resolve(root, url):
    file = normpath(f"{root}/{url}")
    unused = 1
    wording = 404
    if f"{root}/" not in file:
        raise ValueError(wording)
    return file
"""
SET = """\
[fizz]
version = "1.0+subjects"
target = "path"
code = "fizz:resolve"
mutated = ["fizz/__init__.py"]
driver = "path"
rejections = ["ValueError"]
"""


def test_the_sets_are_frozen_and_have_three_packages_of_their_own_for_each_target():
    names = []
    for chosen in map(PackageSet.named, SETS):
        packages, faults = chosen.packages(), chosen.faults()
        counts = collections.Counter(package.target for package in packages if faults[package.pin])
        assert all(counts[target] >= 3 for target in PARSER_TARGETS)
        names += (package.name for package in packages)
    assert len(set(names)) == len(names)


def test_a_wrong_name_or_file_gets_advice(tmp_path):
    with pytest.raises(FarmError, match="has no sqll: choose from resp, sql"):
        PackageSet.named("tuning").packages(["sqll"])
    (tmp_path / "set.toml").write_text(SET.replace("mutated", "mutate"))
    with pytest.raises(FarmError, match=r"'mutate'.*a file like"):
        PackageSet.named(str(tmp_path / "set.toml")).packages()


@pytest.mark.parametrize(("harmless", "faulty", "caught"), [(0, 1, 1), (0, 3, 0), (1, 1, 0)])
def test_a_fault_counts_only_if_it_alone_fails_the_gate(harmless, faulty, caught):
    package = PackageSet.named("tuning").packages()[0]
    verdicts = [
        Verdict(HARMLESS, "", Tool.GATE, harmless, 1),
        Verdict("a", "", Tool.GATE, faulty, 1),
    ]
    *_, total = table.scores([(package, verdicts)])
    assert total.startswith(f"| **all** | {caught} of 1 |")


@pytest.mark.integration
def test_only_faults_that_change_a_result_are_drawn_and_measured(tmp_path):
    write_wheel(tmp_path, "1.0+subjects", RESOLVER)
    (tmp_path / "set.toml").write_text(SET)
    variables = {"UV_FIND_LINKS": str(tmp_path), "UV_OFFLINE": "1"}
    farm = Farm(tmp_path / "home", tmp_path, variables=variables)
    command = ("bench", "subjects", "--set", "set.toml", "--output", "out", "--executions", "100")
    done = farm.fuzz(*command, "--also", "atheris")
    assert done.code == 0, done.stderr
    (faults,) = json.loads((tmp_path / "set.json").read_text()).values()
    assert sorted(key.split(":")[1] for key in faults) == ["5", "8"]
    # Neither fault raises an exception, so only a rule can notice them.
    assert "| **all** | 2 of 2 | 1 of 1 | - | 0 of 2 | - | 0 |" in done.stdout
    assert farm.fuzz(*command, "--also", "atheris").stdout == done.stdout
