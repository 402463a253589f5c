"""Which targets a change affects. The answer may include too many, but never too few."""

from __future__ import annotations

import dataclasses
import pathlib
import sys
from collections.abc import Iterator, Mapping

import pytest

from fuzzfarm.harness.changes.changed_files import Changes, changes
from fuzzfarm.harness.revisions.affected import choose
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.file_kinds import Kind, kind_of

TARGET = '''"""A target."""
from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target
TARGET = Target(
    subjects={{"own": Subject(adapter="goods.{0}:make", summary="")}},
    checks={{"read": Fuzz(check="aims_of_gate.check:check", summary="")}},
)
'''
FILES = {
    "pyproject.toml": '[tool.fuzzfarm]\ntargets = ["aims_of_gate"]\ntests = ["tests"]\n',
    "aims_of_gate/__init__.py": "",
    "aims_of_gate/check.py": "def check(data, subject): ...",
    "aims_of_gate/names/__init__.py": TARGET.format("names"),
    "aims_of_gate/names/corpus/seeds/a.py": "a seed",
    "aims_of_gate/prices/__init__.py": TARGET.format("prices"),
    "aims_of_gate/plugins/__init__.py": TARGET.format("plugins"),
    "goods/__init__.py": "",
    "goods/names.py": "def make():\n    from .words import deep\n",
    "goods/words/__init__.py": "import importlib\nimportlib.import_module('.late', __name__)",
    "goods/words/late.py": "",
    "goods/words/deep.py": "try:\n    from goods import gone\nexcept ImportError: ...",
    "goods/words/list.json": "[]",
    "goods/gone.py": "",
    "goods/prices.py": "import money\nCODE = 'goods.rates:table'",
    "goods/rates.py": "",
    "goods/alone.py": "",
    "goods/plugins.py": "import importlib\ndef make(name): importlib.import_module(name)",
    "vendored/money.py": "import coins",
    "vendored/coins.py": "",
    "tests/test_x.py": "from goods import names",
    "docs/use.md": "",
    "rates.csv": "",
}
ALL = {"names", "prices", "plugins", "tests"}


def _commit(folder: pathlib.Path, message: str) -> None:
    git(folder, "add", "--all")
    git(folder, "commit", "--quiet", "--allow-empty", "--message", message)


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[pathlib.Path]:
    """Yield a committed project with three targets and a test, and then restore the import path."""
    root = tmp_path_factory.mktemp("shop")
    for name, text in FILES.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, encoding="utf-8")
    git(root, "init", "--quiet", "--initial-branch", "main")
    _commit(root, "Begin")
    path, modules = sys.path.copy(), set(sys.modules)
    yield root
    sys.path[:] = path
    for name in set(sys.modules) - modules:
        if name.partition(".")[0] in ("aims_of_gate", "goods"):
            del sys.modules[name]


def _touched(root: pathlib.Path) -> Mapping[str, str]:
    """Return the targets that changes in the working tree affect, each with the reason."""
    registry = discover(root)
    texts = ("names", "prices", "plugins", "pytest:tests@suite://tests")
    known = [found for found in registry.found.values() if not found.built_in]
    found = choose(select(texts, registry), known, changes(root, "HEAD", {}))
    assert {choice.name for choice in found} == ALL
    return {choice.name: choice.why for choice in found if choice.runs}


@pytest.mark.parametrize(
    ("name", "touched"),
    [
        ("goods/names.py", {"names", "tests"}),
        ("goods/words/deep.py", {"names", "tests"}),
        ("goods/words/late.py", {"names", "tests"}),  # by a literal name
        ("goods/words/list.json", ALL),  # data of a package that all targets are in
        ("aims_of_gate/names/list.json", {"names"}),
        ("goods/rates.py", {"prices"}),  # named in a string
        ("vendored/coins.py", {"prices"}),  # in a folder that is added to the path
        ("goods/alone.py", set()),
        ("goods/__init__.py", ALL),
        ("aims_of_gate/check.py", {"names", "prices"}),
        ("aims_of_gate/names/corpus/seeds/a.py", {"names"}),
        ("tests/test_x.py", {"tests"}),
        ("docs/use.md", set()),
        ("rates.csv", ALL),
        ("pyproject.toml", ALL),
        ("goods/fast.c", ALL),
        ("tests/conftest.py", ALL),
    ],
)
def test_a_change_affects_the_targets_that_use_it(
    shop: pathlib.Path, monkeypatch: pytest.MonkeyPatch, name: str, touched: set[str]
) -> None:
    """Any code change affects a target that imports computed names."""
    monkeypatch.chdir(shop)
    with (shop / name).open("a", encoding="utf-8") as file:
        file.write("\n")
    try:
        usual = {"plugins"} if name.endswith(".py") and "/seeds/" not in name else set()
        found = _touched(shop)
        assert set(found) == touched | usual, found
    finally:
        git(shop, "checkout", "--quiet", ".")
        git(shop, "clean", "-qfd")


def test_a_package_is_affected_by_a_module_that_nothing_imports(shop, monkeypatch) -> None:
    monkeypatch.chdir(shop)
    selected = select(selections_of("goods"), discover(shop))
    changed = dataclasses.replace(changes(shop, "HEAD", {}), files=(shop / "goods/words/deep.py",))
    assert [it.why for it in choose(selected, [], changed)] == [
        "it uses goods/words/deep.py, which changed"
    ]


def test_a_deleted_file_affects_its_importers(
    shop: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An import can fail silently."""
    monkeypatch.chdir(shop)
    (shop / "goods" / "gone.py").unlink()
    try:
        assert set(_touched(shop)) == {"names", "plugins", "tests"}
    finally:
        git(shop, "checkout", "--quiet", ".")


@pytest.mark.integration
def test_the_base_is_the_merge_base_of_the_branch(tmp_path: pathlib.Path) -> None:
    """The base is found from the named revision, the pull request's target, or origin.

    The last resort is the previous commit.
    """
    there, here, shallow = tmp_path / "there", tmp_path / "here", tmp_path / "shallow"
    there.mkdir()
    git(there, "init", "--quiet", "--initial-branch", "main")
    for number in range(2):
        (there / f"old{number}").write_text("", encoding="utf-8")
        _commit(there, "Old")
    assert changes(there, None, {}).base.startswith("HEAD~1 (")
    assert [file.name for file in changes(there, None, {}).files] == ["old1"]
    git(tmp_path, "clone", "--quiet", str(there), str(here))
    git(there, "commit", "--quiet", "--allow-empty", "--message", "Meanwhile")
    (here / "new").write_text("", encoding="utf-8")
    _commit(here, "New")
    (here / "würde \n").write_text("", encoding="utf-8")  # untracked
    for variables, base in (({}, "origin/main"), ({"GITHUB_BASE_REF": "main"}, "the target")):
        found = changes(here, None, variables)
        assert found.base.startswith(base)
        assert [file.name for file in found.files] == ["new", "würde \n"]
    assert "does not have" in changes(here, None, {"GITHUB_BASE_REF": "other"}).unknown
    with pytest.raises(FarmError, match="this commit does not exist here"):
        changes(here, "other", {})

    git(tmp_path, "clone", "--quiet", "--depth", "1", f"file://{there}", str(shallow))
    git(shallow, "remote", "set-head", "origin", "--delete")
    for revision in (None, "HEAD~1"):
        assert "this shallow clone does not have" in changes(shallow, revision, {}).unknown
    assert "no git repository" in changes(tmp_path, None, {"GIT_DIR": "/"}).unknown


def test_files_are_distinguished_by_name() -> None:
    """An unrecognized file counts as data."""
    for name, kind in (
        ("requirements-dev.txt", Kind.ALL),
        ("poetry.lock", Kind.ALL),
        ("shop/CMakeLists.txt", Kind.ALL),
        ("shop/_fast.pyx", Kind.ALL),
        (".github/workflows/ci.yml", Kind.NOTHING),
        ("shop/README.md", Kind.NOTHING),
        ("shop/changes.py", Kind.CODE),
        ("shop/letter.md", Kind.TEXT),
        ("NEWS", Kind.NOTHING),
        ("shop/news", Kind.DATA),
        ("history.json", Kind.DATA),
        ("Dockerfile", Kind.DATA),
    ):
        assert kind_of(pathlib.PurePath(name)) is kind, name


@pytest.mark.parametrize(
    ("changed", "runs"),
    [("by_helper.py", True), ("by_fixture.py", True), ("test/gone.py", True), ("other.py", False)],
)
def test_a_test_file_uses_its_relative_imports_and_its_fixtures(
    tmp_path, monkeypatch, changed, runs
):
    files = dict.fromkeys(("pyproject.toml", "by_helper.py", "by_fixture.py", "other.py"), "")
    files |= {
        "test/conftest.py": "import by_fixture",
        "test/helpers.py": "from .deeper import value",
        "test/deeper.py": "import by_helper",
        "test/unit/test_x.py": "from .. import gone, helpers",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    suite = select(["pytest@suite://test/unit/test_x.py"], discover())
    (choice,) = choose(suite, (), Changes(tmp_path, "HEAD", files=(tmp_path / changed,)))
    assert choice.runs == runs
