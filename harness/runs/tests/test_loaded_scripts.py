"""Which histories of a source and its script leave a run without a verdict."""

import os
import pathlib
import time

import pytest

from fuzzfarm.harness.changes.changed_files import Changes, since
from fuzzfarm.harness.runs.provenance.loaded_scripts import LoadedScripts
from fuzzfarm.harness.runs.provenance.scripts import Freshness
from fuzzfarm.harness.tests.farm import git

FIRST = """export function inside(root: string, name: string) {
  if (name.includes("..")) return null;
  return root + "/" + name.trim();
}
"""
HELPER = "export function size(list) { return list.filter(Boolean).length + 1; }\n"
VERSIONS = {
    "first": FIRST,
    "second": FIRST.replace("return null", "return name"),
    "typed": FIRST.replace(") {", "): string {"),
    "longer": FIRST + HELPER,
}


def play(root: pathlib.Path, steps: str) -> None:
    """Apply the steps, each a second later than the one before."""
    source, script = root / "src/files.ts", root / "dist/files.js"
    for file in (source, script):
        file.parent.mkdir()
    (root / ".gitignore").write_text("dist/\n")
    for number, step in enumerate(steps.split()):
        file = script if step in ("build", "bundle", "restore") else source
        if step in VERSIONS:
            source.write_text(VERSIONS[step])
        elif step == "build":
            script.write_text(source.read_text().replace(": string", ""))
        elif step == "bundle":
            text = "".join(path.read_text() for path in sorted(source.parent.iterdir()))
            file = script.with_name("all.js")
            file.write_text(text.replace(": string", ""))
        elif step == "move":
            source.write_text(FIRST)
            source.with_name("sizes.ts").write_text(HELPER)
            os.utime(source.with_name("sizes.ts"), (0, 0))
        elif step == "track":
            (root / ".gitignore").unlink()
            continue
        elif step == "commit":
            git(root, "init", "--quiet")
            git(root, "add", "--all")
            git(root, "commit", "--quiet", "--message", "Step")
            continue
        os.utime(file, (time.time() - 100 + number,) * 2)


@pytest.mark.parametrize(
    ("steps", "has_build", "alarm"),
    [
        ("first commit build", False, None),
        ("first commit second build", False, None),
        ("first commit second commit build", False, None),
        ("first commit second commit build touch", False, None),
        ("first commit build second", False, "STALE"),
        ("first commit build second restore", False, "STALE"),
        ("first commit build second commit", False, "STALE"),
        ("first commit build second commit restore", False, "STALE"),
        ("first commit build second commit", True, "STALE"),
        ("first commit typed build", False, "UNKNOWN"),
        ("first commit typed build", True, None),
        ("first commit build typed commit", True, None),
        ("first commit typed commit build", False, None),
        ("track first build commit touch", False, None),
        ("track first build commit second commit", False, "STALE"),
        ("longer commit move commit bundle", False, None),
        ("first commit bundle second commit", False, "STALE"),
        ("first build", False, None),
        ("first build second", False, "STALE"),
    ],
)
def test_a_script_needs_evidence_once_its_source_is_changed_or_newer(
    tmp_path, steps, has_build, alarm
):
    root = tmp_path.resolve()
    play(root, steps)
    changes = since(root, "HEAD") if "commit" in steps else Changes(root, "nothing")
    outputs = LoadedScripts(changes, root / ".fuzz").outputs_among(
        [*root.glob("dist/*")], has_build=has_build
    )
    found = {it for scripts in outputs.values() for it in scripts.values()} - {Freshness.CURRENT}
    assert found == ({Freshness[alarm]} if alarm else set())
