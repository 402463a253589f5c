"""A subject's contract through runs, gates, `--save`, triage and a fresh machine."""

import shutil
import subprocess
import sys
import tomllib

import pytest

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.tests.contract_subjects import SOURCES, edited

pytestmark = pytest.mark.integration
SHORT = ("--executions", "100", "--jobs", "1")
COMMANDS = 'reads = "commands"'
PATIENT = {"FUZZ_DEADLINE_FACTOR": "20"}
"""With this, the number of cases ends each trial, even on a busy machine."""
BROKEN = {"resp": ("end + 2 <=", "end + 2 <"), "kv": ("= value", "= key")}
SELECTIONS = {"resp": "resp:parse", "sql": "sql:total", "path": "path:total"}


class Project:
    """A repository with one subject, whose first version is committed."""

    def __init__(self, folder, name, *declarations, edit=()):
        self.name, self.target = name, SOURCES[name][0]
        self.selection = SELECTIONS.get(name, self.target)
        self.farm = Farm(folder / "home", folder / "project", variables=PATIENT)
        self.farm.project.mkdir()
        self.settings = self.farm.project / "pyproject.toml"
        self.edit(*edit)
        self.declare(*declarations)
        git(self.farm.project, "init", "--initial-branch", "main")
        self.commit()

    def commit(self):
        git(self.farm.project, "add", "--all")
        git(self.farm.project, "commit", "--message", "next")

    def edit(self, old="", new=""):
        (self.farm.project / "part.py").write_text(edited(self.name, old, new))

    def declare(self, *lines):
        usual = ['code = "part:subject"  # ours', *([COMMANDS] if self.name == "resp" else [])]
        header = f"[tool.fuzzfarm.subjects.{self.target}]"
        self.settings.write_text("\n".join([header, *usual, *lines, ""]))

    def run(self, code, *more):
        return self._expect(code, "run", self.selection, *SHORT, *more)

    def gate(self, code):
        return self._expect(code, "gate", self.selection, "--base", "HEAD", *SHORT)

    def _expect(self, code, *arguments):
        done = self.farm.fuzz(*arguments)
        assert done.code == code, done.stdout + done.stderr
        return done.stdout

    def verdicts(self):
        (event,) = self.farm.said("ContractChecked")
        return {result["declaration"]: result["verdict"] for result in event["features"]}

    def fixed(self):
        done = self.farm.triage("verify", "--all", "--times", "1", "--executions", "50")
        assert done.code in (0, 1, 3), done.stderr
        return [line for line in done.stdout.splitlines() if line.split()[1:2] == ["fixed:"]]


@pytest.mark.nightly
@pytest.mark.parametrize("name", BROKEN)
def test_a_broken_sample_is_a_crash_from_the_gate_to_its_fix(tmp_path, name):
    project = Project(tmp_path, name)
    project.edit(*BROKEN[name])
    assert "no longer answers a trial call" in project.gate(1)
    project.run(2)
    project.edit()
    project.run(0)
    project.edit(*BROKEN[name])
    project.run(1)
    (crash,) = project.farm.crashes
    assert project.farm.triage("minimize", crash).code == 0
    assert "fails the first trial call" in project.run(1)
    test = project.farm.project / "test_exported.py"
    exported = project.farm.triage("export", crash, "--format", "pytest")
    assert exported.code == 0, exported.stderr
    test.write_text(exported.stdout)
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", test.name]
    before = subprocess.run(command, cwd=test.parent, capture_output=True, text=True, check=False)
    assert "1 failed" in before.stdout
    assert not project.fixed()
    project.edit()
    assert project.fixed()
    after = subprocess.run(command, cwd=test.parent, capture_output=True, text=True, check=False)
    assert after.returncode == 0, after.stdout


@pytest.mark.nightly
def test_the_contract_reaches_a_fresh_machine_through_the_corpus_remote(tmp_path):
    project = Project(tmp_path, "statement-id")
    project.run(0)
    assert project.farm.fuzz("corpus", "push", str(tmp_path / "remote")).code == 0
    shutil.rmtree(project.farm.home)
    project.edit("[1:5]", "[:4]")
    assert project.farm.fuzz("corpus", "pull", str(tmp_path / "remote")).code == 0
    assert "no longer provides id-after-command" in project.run(1)


@pytest.mark.nightly
@pytest.mark.parametrize("worse", [("header[3],", "0,"), ('"little"', '"big"')])
def test_a_crash_alone_keeps_a_worse_bug_from_counting_as_its_fix(tmp_path, worse):
    project = Project(tmp_path, "reader", edit=("header[3],", "header[3] % 2,"))
    project.run(1)
    ((crash, record),) = project.farm.crashes.items()
    judgement = record["example"]["failure"]["judgement"]
    assert judgement["rule"] == "sequence-numbers"
    assert judgement["calls"][-1].startswith("subject(io.BytesIO(")
    shutil.rmtree(project.farm.home / "corpus")
    project.edit(*worse)
    assert not project.fixed()
    project.declare('lacks = ["sequence-numbers"]')
    assert not project.fixed()
    project.declare()
    project.farm.triage("keep", crash)
    shutil.rmtree(project.farm.home)
    project.run(1)


@pytest.mark.nightly
@pytest.mark.parametrize(
    "edit",
    [
        (" is not None", " and False"),
        ("get(key, 0)", "get(key)"),
        ("    total =", "    self.values[key]; total ="),
    ],
)
def test_a_store_must_keep_its_answers(tmp_path, edit):
    project = Project(tmp_path, "kv")
    project.edit(*edit)
    assert "it no longer provides " in project.gate(1)


@pytest.mark.nightly
def test_a_new_signature_passes_and_is_reported(tmp_path):
    project = Project(tmp_path, "path")
    project.run(0)
    project.edit("(root, url):", "(url, root):")
    assert "has changed from" in project.gate(0)
    assert "has changed from" in project.run(0)
    assert "has changed from" not in project.run(0)


def test_a_loader_that_accepts_no_module_is_not_tested(tmp_path):
    project = Project(tmp_path, "wasm", edit=("return data", "return False and data"))
    assert "rejected every valid input" in project.run(3)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("name", "line", "condition", "limit"),
    [
        ("resp", "    items = []", "size > 100", "max-elements = 100"),
        ("sql", "    return LITERAL", "len(sql.encode()) > 200", "max-bytes = 200"),
        ("sql", "    return LITERAL", "' JOIN ' in sql", ""),
        ("path", "    file = ", "' ' in url", ""),
        ("reader", "    payload = ", "size > 10_000", "max-payload-bytes = 10_000"),
        ("wasm", "    return data", "len(data) > 100", "max-bytes = 100"),
        ("kv", "        self.values[key] = value", "len(value) > 20", ""),
    ],
)
def test_a_new_rejection_fails_the_gate_unless_declared(tmp_path, name, line, condition, limit):
    project = Project(tmp_path, name)
    indent = line.removesuffix(line.lstrip())
    project.edit(line, f"{indent}if {condition}:\n{indent}    raise ValueError('no')\n{line}")
    project.gate(1)
    of_gate = Farm(project.farm.home / "gate", project.farm.project)
    titles = [crash["title"] for crash in of_gate.crashes.values()]
    assert any("rejects valid input that it used to accept" in title for title in titles)
    assert {of_gate.fuzz("replay", crash).code for crash in of_gate.crashes} == {1}
    if limit:
        project.declare(limit)
        project.gate(0)


@pytest.mark.nightly
def test_features_are_tried_and_only_their_changes_are_shown_later(tmp_path):
    project = Project(tmp_path, "classifier", edit=('"select")', '"select") and ";" not in sql'))
    first = project.run(0, "-v")
    verdicts = project.verdicts()
    assert (verdicts["locks = true"], verdicts["multi-statements = true"]) == ("differs", "holds")
    assert "FOR UPDATE" in " ".join(first.split())
    assert "next: fuzz run mysql --save" in first
    assert "optional" not in project.run(0)
    project.edit()
    of_gate = project.gate(1)
    assert "a query whose second statement writes counts as a read" in of_gate
    of_run = project.run(0)
    assert "multi-statements = true" in of_run
    assert "locks" not in of_gate + of_run


@pytest.mark.nightly
def test_a_crash_in_many_cases_leaves_a_feature_undecided(tmp_path):
    project = Project(tmp_path, "wasm", edit=('0")', '0") and (len(data) == 8 or typo)'))
    project.run(1)
    assert "holds" not in project.verdicts().values()


@pytest.mark.nightly
def test_a_rule_that_judges_no_case_does_not_hold(tmp_path):
    edit = ("(sql):", "(sql):\n    if '(' in sql:\n        raise ValueError")
    project = Project(tmp_path, "sql", edit=edit)
    project.run(0)
    assert project.verdicts()['ignores = ["list-length"]'] == "undecided"


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("gossip", {"stalls = true": "holds", 'map = "eventual"': "differs"}),
        (
            "scheduler",
            {'syntax = ["wrapping-ranges"]': "differs", 'syntax = ["open-steps"]': "holds"},
        ),
    ],
)
def test_the_features_of_a_machine_are_tried(tmp_path, name, expected):
    project = Project(tmp_path, name)
    project.farm.fuzz("run", name, "--executions", "10", "--jobs", "1")
    assert project.verdicts().items() >= expected.items()


@pytest.mark.nightly
def test_save_adds_what_holds_and_weakens_nothing(tmp_path):
    edit = ("    items = []", "    if size > 100:\n        raise Rejected\n    items = []")
    project = Project(tmp_path, "resp", "linear = false", edit=edit)
    before = project.settings.read_text()
    project.run(0, "--save")
    saved = project.settings.read_text()
    assert saved.startswith(before)
    assert tomllib.loads(saved.removeprefix(before)) == {
        "shape": "parse(bytes) -> value, count",
        "provides": ["binary-strings", "byte-count", "plain-lists", "waiting"],
        "max-elements": 100,
        "returns": ["array as list", "bulk string as bytes"],
        "rejects": [
            "invalid-number",
            "loose-number",
            "line-break",
            "overflow",
            "negative-length",
            "negative-count",
            "unknown-type",
            "null-argument",
        ],
        "fails-fast": True,
    }
    shutil.rmtree(project.farm.home)
    project.edit(*BROKEN["resp"])
    assert "nothing was saved" in project.run(1, "--save")
    assert project.settings.read_text() == saved


@pytest.mark.nightly
def test_a_saved_memory_limit_shows_a_store_that_miscounts(tmp_path):
    limited = """
    def __init__(self, max_bytes=10**9):
        self.values, self.room = {}, max_bytes

    def set(self, key, value):
        if sum(map(len, self.values.values())) > self.room:
            raise ValueError("full")
        self.values[key] = value

    def delete"""
    project = Project(tmp_path, "kv", edit=("\n    def delete", limited))
    project.run(0, "--save")
    assert "max-memory = 2048" in project.settings.read_text()
    project.edit("\n    def delete", limited.replace("= value", "= value; self.room -= 20"))
    assert "rejects a write although it has room" in project.run(1)


@pytest.mark.nightly
def test_save_keeps_only_the_shape_if_the_trials_end_early(tmp_path):
    edit = (
        "(sql):",
        "(sql):\n    if sql == 'SELECT 1; DELETE FROM t':\n        __import__('os')._exit(1)",
    )
    project = Project(tmp_path, "classifier", edit=edit)
    done = project.farm.fuzz("run", "mysql", *SHORT, "--save")
    assert "some optional promises were not tried" in done.stdout + done.stderr
    entry = tomllib.loads(project.settings.read_text())["tool"]["fuzzfarm"]["subjects"]["mysql"]
    assert entry.keys() == {"code", "shape", "provides"}


@pytest.mark.nightly
def test_save_adds_a_subject_with_the_options_of_its_selection(tmp_path):
    project = Project(tmp_path, "statement-id")
    project.settings.unlink()
    assert "none is selected" in project.farm.fuzz("run", "mysql", "--save").line
    project.selection = "mysql@part:subject?allow=KeyError"
    project.run(0, "--save")
    entry = tomllib.loads(project.settings.read_text())["tool"]["fuzzfarm"]["subjects"]["mysql"]
    assert (entry["code"], entry["allow"]) == ("part:subject", ["KeyError"])


@pytest.mark.nightly
def test_a_kept_input_outlives_a_feature_that_it_does_not_need(tmp_path):
    project = Project(tmp_path, "classifier", "locks = true", "max-payload-bytes = 5000")
    project.run(1, "--executions", "1000")
    project.farm.triage("keep", *project.farm.crashes)
    project.edit('"select")', '"select") and not any(w in sql.lower() for w in ("for", "lock"))')
    project.commit()
    project.declare("locks = true", "max-payload-bytes = 6000")
    project.gate(0)
    project.declare("max-payload-bytes = 6000")
    assert "`locks = true` is not active" in project.gate(3)


@pytest.mark.nightly
def test_the_gate_does_not_evaluate_a_lazy_object_of_the_changed_module(tmp_path):
    lazy = "import os\nsettings = type('Lazy', (), {'__class__': property(lambda _: 1 / 0)})()"
    project = Project(tmp_path, "path", edit=("import os", lazy))
    file = project.farm.project / "part.py"
    file.write_text(file.read_text().replace("file", "found"))
    assert "passed" in project.gate(0)
