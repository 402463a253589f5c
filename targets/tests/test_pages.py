"""The manual has a page for each of the eight targets, and names all others."""

import pathlib
import re
import tomllib

import pytest

from fuzzfarm.targets.discovery.registry import built_in_names, discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.tests.own_code import MAIN_TARGETS

PAGES = pathlib.Path(__file__).resolve().parents[2] / "docs" / "reference" / "targets"


def test_only_the_eight_targets_have_a_page():
    assert {page.stem for page in PAGES.glob("*.md")} == {"README", *MAIN_TARGETS}


@pytest.mark.parametrize("target", MAIN_TARGETS)
def test_a_page_begins_with_a_whole_command(target):
    text = (PAGES / f"{target}.md").read_text("utf-8")
    assert re.match(rf"# {target}: .+\n\n```sh\nfuzz run {target}@mylib:\w+ --minutes 5\n```", text)


@pytest.mark.parametrize("target", MAIN_TARGETS)
def test_the_saved_promises_of_a_page_are_valid(target, tmp_path, monkeypatch):
    text = (PAGES / f"{target}.md").read_text("utf-8")
    (settings,) = re.findall(r'(?s)```toml title="pyproject.toml"\n(.*?)```', text)
    assert target in tomllib.loads(settings)["tool"]["fuzzfarm"]["subjects"]
    (tmp_path / "pyproject.toml").write_text(settings)
    names = re.findall(r'"mylib:(\w+)"', settings)
    (tmp_path / "mylib.py").write_text("".join(f"def {name}(data): ...\n" for name in names))
    monkeypatch.chdir(tmp_path)
    jobs = select([target], discover(tmp_path))
    assert jobs
    assert all(job.subject.described.settings["contract"]["features"] for job in jobs)


def test_the_overview_names_every_built_in_target():
    text = (PAGES / "README.md").read_text("utf-8")
    assert [name for name in MAIN_TARGETS if f"[{name}]({name}.md)" not in text] == []
    others = text.partition("## The other targets")[2]
    assert [name for name in built_in_names() - {*MAIN_TARGETS} if f"`{name}`" not in others] == []
