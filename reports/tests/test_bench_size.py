"""Commands do work in proportion to the number of crashes or modules, and no needless work."""

import dataclasses
import pathlib
import re
import shutil
import subprocess

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.cause_groups import groups, traces
from fuzzfarm.harness.crashes.cause_groups.groups import contradict, groups_of
from fuzzfarm.harness.crashes.cause_groups.tests.test_grouping import raised, refusal
from fuzzfarm.harness.crashes.crash import Bisection
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings, Ungrouped
from fuzzfarm.harness.output.group_description import of_run
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports import journals
from fuzzfarm.reports.aliases import Aliases
from fuzzfarm.reports.bench.size import write_state
from fuzzfarm.reports.command import fuzz
from fuzzfarm.reports.markdown import markdown
from fuzzfarm.targets.frontends.pyfunction.suggesting import packages, ranking
from fuzzfarm.targets.tests.work import lines_executed
from fuzzfarm.triage.commands import list as list_command
from fuzzfarm.triage.commands import show

SIZES = (24, 96)


@pytest.fixture(scope="module")
def homes(tmp_path_factory):
    made = {size: open_home(tmp_path_factory.mktemp("state")) for size in SIZES}
    for size, home in made.items():
        write_state(home, size)
    return made


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "pyproject.toml").touch()
    monkeypatch.chdir(tmp_path)


def assert_linear(work):
    """Four times the size may take five times the work. Quadratic growth takes up to sixteen."""
    small, large = map(work, SIZES)
    assert 0 < large <= 5 * small


@pytest.mark.integration
def test_the_end_of_a_run_reads_only_the_crashes_of_the_run(homes):
    def work(size):
        ended = journals.read(homes[size], None).finished
        few = ended._replace(new_crashes=ended.new_crashes[:5])
        return lines_executed(lambda: list(of_run(homes[size], few)), "harness/crashes/")

    assert work(SIZES[0]) >= work(SIZES[1]) > 0


@pytest.mark.integration
def test_removed_crashes_cost_one_search_at_the_end_of_a_run(homes):
    def work(size):
        ended = journals.read(homes[size], None).finished
        gone = ended._replace(known_crashes=tuple(f"crash-{n:012x}" for n in range(size // 8)))
        found = []
        count = lines_executed(lambda: found.extend(of_run(homes[size], gone)), "crashes/store")
        assert sorted(it for group in found for it in group.crashes) == sorted(ended.new_crashes)
        return count

    assert_linear(work)


@pytest.mark.integration
def test_errors_in_many_lines_of_one_function_take_linear_work(homes):
    def work(size):
        crashes = [raised("IndexError", line + 1) for line in range(size)]
        return lines_executed(lambda: groups_of(homes[size], crashes), "cause_groups/locations")

    assert_linear(work)


@pytest.mark.integration
def test_equal_fixes_are_compared_once(homes):
    def work(size):
        fixes = ({"git shop": Bisection(1.0, first_fixed=f"{n % 6}")} for n in range(size))
        crashes = [
            dataclasses.replace(refusal(f"GET{n}"), bisections=it) for n, it in enumerate(fixes)
        ]
        with pytest.MonkeyPatch.context() as patch:
            compared = []
            patch.setattr(
                groups, "contradict", lambda *two: compared.append(two) or contradict(*two)
            )
            assert len(groups_of(homes[size], crashes)) == 6
        return len(compared)

    assert work(SIZES[0]) == work(SIZES[1])


def test_many_triage_decisions_take_linear_work(homes):
    def work(size):
        crashes = list(store.crashes(homes[size]))
        decided = Rulings(
            accepted=tuple(Accepted(it.id, it.package, it.title, "known") for it in crashes),
            ungrouped=tuple(Ungrouped(it.id) for it in crashes),
        )

        def ask():
            assert all(decided.acceptance(it).crash == it.id for it in crashes)
            assert all(map(decided.keeps_apart, crashes))

        return lines_executed(ask, "crashes/rulings")

    assert_linear(work)


def test_a_report_on_removed_crashes_takes_linear_work(homes):
    def work(size):
        run, kept = journals.read(homes[size], None), list(store.crashes(homes[size]))[::2]
        return lines_executed(lambda: Aliases(kept).follow(run), "reports/aliases")

    assert_linear(work)


def test_a_report_on_renamed_crashes_takes_linear_work(homes):
    def work(size):
        run = journals.read(homes[size], None)
        run.renamed = {f"old-{name}": name for name in run.crashes}
        return lines_executed(lambda: markdown(run, {}), "reports/markdown")

    assert_linear(work)


@pytest.mark.integration
def test_triage_groups_only_the_targets_whose_groups_it_prints(homes):
    home = homes[SIZES[0]]
    crashes = list(store.crashes(home))
    one = next(it for it in crashes if it.target == "resp")
    each = lines_executed(lambda: traces.load(home, one), "cause_groups/traces")

    def spectra_read(command, *arguments):
        def invoke():
            words = [*arguments, "--home", str(home.root)]
            assert "resp:parse" in CliRunner().invoke(command, words, catch_exceptions=False).stdout

        return lines_executed(invoke, "cause_groups/traces") / each

    own = sum(it.target == "resp" for it in crashes)
    assert spectra_read(list_command.command, "--all") == 0
    assert spectra_read(list_command.command, "--target", "resp") == own < len(crashes)
    assert spectra_read(show.command, one.id) == own


def suggesting(files, inside):
    shutil.rmtree("shop", ignore_errors=True)
    pathlib.Path("shop").mkdir()
    for name, text in files.items():
        pathlib.Path("shop", f"{name}.py").write_text(text)
    sources, found = packages.sources_of("shop"), []
    count = lines_executed(lambda: found.extend(ranking.rank(sources)), inside)
    assert found
    return count


@pytest.mark.integration
def test_a_name_is_not_searched_in_every_star_import():
    def work(size):
        files = {f"m{n}": f"def parse_{n}(text: str): ..." for n in range(size)}
        stars = "".join(f"from .{name} import *\n" for name in files)
        return suggesting({**files, "__init__": stars}, "suggesting/symbols")

    assert_linear(work)


def test_a_module_that_many_star_imports_lead_to_is_visited_once():
    def work(size):
        stars = ["".join(f"from .m{it} import *\n" for it in range(n)) for n in range(size + 1)]
        files = {f"m{n}": stars[n] for n in range(size)}
        top = stars[-1] + "def parse(text: str): ..."
        return suggesting({**files, "__init__": top}, "suggesting/symbols")

    assert work(12) <= 5 * work(6)  # there are four times as many imports


@pytest.mark.parametrize("inside", ["discovery/registry", "/ast.py"])
def test_targets_are_not_loaded_and_hints_not_read_again_for_each_candidate(inside):
    def work(size):
        base = "class Base:\n    def parse(self, text: str | bytes): ...\n"
        heirs = "".join(f"class Heir{n}(Base): ...\n" for n in range(size))
        others = "".join(f"def parse_{n}(text): ...\n" for n in range(size) if "reg" in inside)
        return suggesting({"__init__": base + heirs + others}, inside)

    work(1)  # the first call imports the targets
    assert work(2) == work(6)


@pytest.mark.integration
@pytest.mark.core
def test_the_benchmark_measures_every_command_at_both_sizes():
    command = fuzz("bench", "size", "--crashes", "20", "--modules", "20")
    lines = subprocess.check_output(command, text=True, timeout=600).splitlines()
    row = r"\| [\w -]+ \| 2, 20 \|(?: [\d.]+, [\d.]+ \([\d.]+×\) \|){3}"
    assert [bool(re.fullmatch(row, line)) for line in lines[2:]] == [True] * 9
