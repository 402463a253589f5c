"""`fuzz suggest` finds the parts that built-in targets are for, and names only what runs."""

import json
import shlex
import textwrap

import pytest

from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

SHORT = ("--executions", "5", "--jobs", "1")
HIDING = r"""
    import re

    VALUES = re.compile(r"'(?:[^']|'')*'|\b\d+\b")

    def _blur(text):
        return VALUES.sub("?", text)
"""
STORE = """
    class Locker:
        def __init__(self):
            self._things = {}

        def stash(self, key, thing):
            self._things[key] = thing

        def grab(self, key):
            return self._things.get(key)

        def toss(self, key):
            self._things.pop(key, None)
"""
PARTS = {
    "deep/down/_hiding.py": HIDING,
    "keeping.py": STORE,
    "wire.py": r"""
        def chew(stream):
            line = stream.readline()
            if line[:1] == b"*":
                return [chew(stream) for _ in range(int(line[1:]))]
            if line[:1] == b"$":
                return stream.read(int(line[1:]) + 2)[:-2]
            raise ValueError(line)

        def slurp(stream):
            header = stream.read(4)
            if len(header) < 4:
                raise EOFError
            return stream.read(int.from_bytes(header[:3], "little"))

        def lane(text):
            return "replica" if text.upper().startswith("SELECT") else "primary"

        def admit(blob):
            if blob[:4] != b"\0asm":
                raise ValueError("no module")
            return len(blob)
    """,
    "files.py": """
        import os

        class Shelf:
            def __init__(self, top):
                self.top = top

            def _where(self, wanted):
                found = os.path.realpath(os.path.join(self.top, wanted.lstrip("/")))
                return found if found.startswith(self.top + os.sep) else None
    """,
    "clock.py": """
        import datetime

        def _allows(field, value):
            return field == "*" or str(value) in field.split(",")

        def upcoming(rule, moment):
            minute, hour, *_ = rule.split()
            moment = moment.replace(second=0, microsecond=0)
            for _ in range(1440):
                moment += datetime.timedelta(minutes=1)
                if _allows(minute, moment.minute) and _allows(hour, moment.hour):
                    return moment
            raise ValueError(rule)
    """,
    "rumours.py": """
        class Villager:
            def __init__(self, name, seeds):
                self.name = name
                self.known = {name, *seeds}

            def tick(self, now):
                return [(peer, self.name.encode()) for peer in self.known - {self.name}]

            def receive(self, data, now):
                self.known.add(data.decode())

            def members(self):
                return self.known
    """,
}
LOOKALIKES = """
    import os

    def normalize_sql(sql):
        return " ".join(sql.split())

    def safe_name(root, url):
        return url if ".." not in os.path.normpath(url) else None

    def data_file(root, name):
        return os.path.join(root, name)

    def read_number(data):
        return int.from_bytes(data[:4], "little")

    class Tally:
        def __init__(self):
            self._counts = {}

        def store(self, key, count):
            self._counts[key] = count

        def fetch(self, key):
            return self._counts.get(key)

        def drop_warning(self, key):
            return key in self._counts
"""
PARSER = """
    def parse(text: str):
        return text.split(",")
"""


def project(tmp_path, modules):
    for name, source in {"__init__.py": "", **modules}.items():
        file = tmp_path / "project/app" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(textwrap.dedent(source))
        for folder in file.relative_to(tmp_path / "project/app").parents:
            (tmp_path / "project/app" / folder / "__init__.py").touch()
    (tmp_path / "project/pyproject.toml").write_text('[project]\nname = "app"\nversion = "1"\n')
    return Farm(tmp_path / "home", tmp_path / "project")


def suggested(farm, *arguments):
    done = farm.fuzz("suggest", "--json", *arguments)
    assert done.code == 0, done.stderr
    return json.loads(done.stdout)


def selections(entries):
    return [f"{entry['target']}@{entry['code']}" for entry in entries]


@pytest.mark.nightly
def test_parts_with_unusual_names_are_found_for_all_eight_targets(tmp_path):
    record = suggested(project(tmp_path, {**PARTS, "others.py": LOOKALIKES}))
    assert sorted(selections(record["subjects"])) == [
        "gossip@app.rumours:Villager",
        "kv@app.keeping:Locker",
        "mysql@app.wire:lane",
        "mysql@app.wire:slurp",
        "path@app.files:Shelf._where",
        "resp@app.wire:chew",
        "scheduler@app.clock:upcoming",
        "sql@app.deep.down._hiding:_blur",
        "wasm@app.wire:admit",
    ]
    assert record["near_misses"] == []


@pytest.mark.nightly
def test_guessed_methods_work_in_the_command_and_in_the_settings(tmp_path):
    farm = project(tmp_path, {"keeping.py": STORE})
    (subject,) = suggested(farm)["subjects"]
    assert subject["methods"] == {"set": "stash", "get": "grab", "delete": "toss"}
    assert farm.fuzz(*shlex.split(subject["command"])[1:], *SHORT).code == 0
    assert suggested(farm, "--write")["written_subjects"] == ["kv@app.keeping:Locker"]
    assert farm.fuzz("run", "kv", *SHORT).code == 0


@pytest.mark.nightly
def test_a_bug_on_the_sample_counts_as_running(tmp_path):
    source = HIDING.replace("_blur(text)", "normalize(sql)")  # its body still uses `text`
    farm = project(tmp_path, {"digests.py": source})
    (subject,) = suggested(farm)["subjects"]
    assert "NameError" in subject["bug"]
    assert farm.fuzz(*shlex.split(subject["command"])[1:], *SHORT).code == 1


def test_a_near_miss_gets_its_reason_and_the_command_for_an_adapter(tmp_path):
    source = STORE.replace("Locker", "JobStore").replace("__init__(self)", "__init__(self, app)")
    farm = project(tmp_path, {"keeping.py": source})
    output = farm.fuzz("suggest", "--write").stdout
    line = "fuzz new kv --for app.keeping:JobStore  # its constructor needs arguments (app)"
    assert line in output
    assert "kv@" not in output
    assert "subjects" not in (farm.project / "pyproject.toml").read_text()


def test_a_subject_that_is_saved_under_its_exported_name_is_not_offered_again(tmp_path):
    farm = project(tmp_path, {"__init__.py": "from app.keeping import Locker", "keeping.py": STORE})
    with (farm.project / "pyproject.toml").open("a") as file:
        file.write('[tool.fuzzfarm.subjects]\nkv = "app:Locker"\n')
    assert suggested(farm)["subjects"] == []


@pytest.mark.nightly_cases("raise SystemExit(0)-its import raises SystemExit")
@pytest.mark.parametrize(
    ("statement", "reason"),
    [
        ("import a_missing_package", "its import raises ModuleNotFoundError"),
        ("raise SystemExit(0)", "its import raises SystemExit"),
        ("import os; os._exit(0)", "it ends its process"),
    ],
)
def test_nothing_in_a_module_that_cannot_be_imported_gets_a_command(tmp_path, statement, reason):
    broken = f"{HIDING}{PARSER}\n    {statement}\n"
    farm = project(tmp_path, {"broken.py": broken, "rows.py": PARSER})
    record = suggested(farm, "--limit", "1")
    assert [function["name"] for function in record["suggestions"]] == ["app.rows:parse"]
    assert record["subjects"] == []
    assert any(failure["reason"].startswith(reason) for failure in record["failed"])


def test_candidates_that_hang_or_exit_do_not_hide_their_neighbours(tmp_path):
    endings = ("threading.Event().wait()", "os._exit(0)", "os.abort()", "raise SystemExit")
    source = textwrap.dedent(HIDING) + "import os, threading\n"
    for number, ending in enumerate(endings):
        source += f"def redact_{number}(sql):\n    {ending}\n    return _blur(sql)\n"
    record = suggested(project(tmp_path, {"digests.py": source}))
    assert selections(record["subjects"]) == ["sql@app.digests:_blur"]


def test_a_module_that_starts_a_thread_has_all_of_its_candidates_tried(tmp_path):
    thread = "import threading; threading.Thread(target=threading.Event().wait).start()"
    record = suggested(project(tmp_path, {"parts.py": f"{HIDING}{STORE}\n    {thread}\n"}))
    assert selections(record["subjects"]) == ["sql@app.parts:_blur", "kv@app.parts:Locker"]


def test_a_trial_changes_no_file_whatever_the_settings_allow(tmp_path):
    victim = tmp_path / "project/state.json"
    writing = f"open({str(victim)!r}, 'w').close()"
    farm = project(tmp_path, {"digests.py": f"{HIDING}\n    {writing}\n"})
    victim.write_text("{}")
    with (farm.project / "pyproject.toml").open("a") as file:
        file.write('[tool.fuzzfarm.sandbox]\nwrite = ["state.json"]\n')
    farm.variables["FUZZ_SANDBOX"] = "off"
    assert selections(suggested(farm)["subjects"]) == ["sql@app.digests:_blur"]
    assert victim.read_text() == "{}"
