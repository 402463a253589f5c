"""The project's package manager gives another revision its packages, from their own sources."""

import functools
import hashlib
import http.server
import os
import pkgutil
import shutil
import sys
import threading
import zipfile

import pytest

from fuzzfarm.harness.changes import checkout
from fuzzfarm.harness.changes.changed_files import since
from fuzzfarm.harness.jobs.dependencies import python_additions, python_files, python_packages
from fuzzfarm.harness.jobs.dependencies.python_installed import Installed
from fuzzfarm.harness.jobs.dependencies.revision import DependencyError, Revision
from fuzzfarm.harness.revisions import revision_builds, upgrades
from fuzzfarm.harness.revisions.revision_builds import Packages
from fuzzfarm.harness.revisions.tests.checked_out import base_of, commit, run, write
from fuzzfarm.harness.tests.farm import ROOT, Farm
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.support import checkouts
from fuzzfarm.targets.support.uv_program import find_uv

RELEASES = {"0.9": "text[:1]", "1.0": "text[:1]", "2.0": "text[0]", "2.1": "text[0]"}
"""The releases of `tiny`, which has a bug since 2.0."""
LIBRARY = "import tiny\n\ndef first(text: str):\n    return tiny.first(text)\n"
FUNCTION = '[[tool.fuzzfarm.functions]]\nname = "rows:first"\n'
PROJECT = FUNCTION + '[project]\nname = "shop"\nversion = "1"\nrequires-python = ">=3.11"\n'
EXTRA = PROJECT + 'optional-dependencies = {fast = ["tiny==RELEASE"], unused = ["other"]}\n'
UV_INDEX = '[[tool.uv.index]]\nname = "own"\nurl = "INDEX"\n'
PDM = EXTRA + '[tool.pdm]\ndistribution = false\nsource = [{name = "pypi", url = "INDEX"}]\n'
POETRY = EXTRA + '[tool.poetry]\npackage-mode = false\nsource = [{name = "own", url = "INDEX"}]\n'
PIPFILE = (
    '[[source]]\nname = "own"\nurl = "INDEX"\nverify_ssl = false\n[docs]\ntiny = "==RELEASE"\n'
)
CONFLICTS = f"""{PROJECT}{UV_INDEX}
[dependency-groups]
ancient = ["tiny==0.9"]
dev = ["tiny==RELEASE"]
[tool.uv]
conflicts = [[{{group = "ancient"}}, {{group = "dev"}}]]
"""
HASHED = "uv pip compile in.txt --generate-hashes --emit-index-url -o requirements.txt"
FORMS = {
    "uv": ({"pyproject.toml": EXTRA + UV_INDEX}, "uv lock"),
    "uv-conflicts": ({"pyproject.toml": CONFLICTS}, "uv lock"),
    "uv-pylock": ({"in.txt": "-i INDEX\ntiny==RELEASE"}, "uv pip compile in.txt -o pylock.toml"),
    "poetry": ({"pyproject.toml": POETRY}, "poetry lock"),
    "pdm": ({"pyproject.toml": PDM}, "pdm lock -G:all"),
    "pdm-pylock": ({"pyproject.toml": PDM}, "pdm lock -G:all -L pylock.toml"),
    "pipenv": ({"Pipfile": PIPFILE}, "pipenv lock"),
    "hashes": ({"in.txt": "-i INDEX\ntiny==RELEASE"}, HASHED),
    "pins": ({"requirements.txt": "--index-url INDEX\ntiny==RELEASE"}, ""),
    "included": ({"requirements.txt": "-i INDEX\n-r a/b.txt", "a/b.txt": "tiny==RELEASE"}, ""),
}


def publish(folder, release, source, package="tiny"):
    wheel = folder / package / f"{package}-{release}-py3-none-any.whl"
    wheel.parent.mkdir(parents=True, exist_ok=True)
    files = {
        "METADATA": f"Metadata-Version: 2.1\nName: {package}\nVersion: {release}\n",
        "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "RECORD": f"{package}.py,,\n",
    }
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr(f"{package}.py", source)
        for name, text in files.items():
            archive.writestr(f"{package}-{release}.dist-info/{name}", text)
    digest = hashlib.sha256(wheel.read_bytes()).hexdigest()
    with wheel.with_name("index.html").open("a") as page:
        page.write(f'<a href="{wheel.name}#sha256={digest}">{wheel.name}</a>\n')


class Shop:
    """A project that needs `tiny` from a private index. The default index has a namesake."""

    def __init__(self, folder, address, monkeypatch):
        self.folder, self.tree, self.site = folder, folder / "tree", folder / "site-packages"
        self.index, self.patch = f"{address}/private/", monkeypatch
        self.public = dict.fromkeys(("UV_DEFAULT_INDEX", "PIP_INDEX_URL"), f"{address}/public/")
        for release, result in RELEASES.items():
            source = f"RELEASE = '{release}'\n\ndef first(text):\n    return {result}\n"
            publish(folder / "private", release, source)
            publish(folder / "public", release, "RELEASE = 'namesake'\n")
        publish(folder / "private", "1.0", "", "other")
        write(self.tree, {"pyproject.toml": FUNCTION, "rows.py": LIBRARY})
        self.site.mkdir()
        monkeypatch.syspath_prepend(self.site)
        monkeypatch.chdir(self.tree)
        self.caches = {f"{it}_CACHE_DIR": str(folder / it) for it in ("UV", "POETRY", "PDM", "PIP")}
        self.caches |= {"POETRY_KEYRING_ENABLED": "false", "PDM_CHECK_UPDATE": "false"}
        for name, value in (self.public | self.caches).items():
            monkeypatch.setenv(name, value)

    def lock(self, form, release, package="tiny"):
        files, command = FORMS[form]
        for name, text in files.items():
            filled = text.replace("INDEX", self.index).replace("RELEASE", release)
            write(self.tree, {name: filled.replace("tiny", package)})
        if command:
            program, *words = command.split()
            if program != "uv":
                require(program)
            if not (venv := self.folder / "venv").exists():
                run(self.folder, sys.executable, "-m", "venv", "--without-pip", venv)
            variables = [f"VIRTUAL_ENV={venv}", f"PDM_PYTHON={venv}/bin/python"]
            variables += [f"{name}={self.index}" for name in self.public]
            variables += ["PDM_LOCK_FORMAT=pylock"] * (form == "pdm-pylock")
            run(self.tree, "env", *variables, find_uv() if program == "uv" else program, *words)

    def install(self, release, installer="uv"):
        shutil.rmtree(self.site)
        with zipfile.ZipFile(next(self.folder.glob(f"private/tiny/*-{release}-*"))) as wheel:
            wheel.extractall(self.site)
        write(self.site, {f"tiny-{release}.dist-info/INSTALLER": installer})
        os.utime(self.site, ns=(0, int(float(release) * 1e10)))  # importlib caches by this time

    def upgrade(self, form, before="1.0", after="2.0"):
        self.lock(form, before)
        commit(self.tree)
        self.lock(form, after)
        self.install(after)

    def of_base(self):
        with base_of(self.tree, Packages.PYTHON) as base:
            code = f"import sys; sys.path.append('{self.site}'); import tiny; print(tiny.RELEASE)"
            return run(base, sys.executable, "-B", "-c", code)

    def uninstalled(self):
        """Return the reasons why the gate would not count the upgrade as tested."""
        checkout.copy_of_working_tree.cache_clear()
        python_packages.mismatches.cache_clear()
        self.patch.setattr(revision_builds, "packages_of", lambda _: Packages.PYTHON)
        job = type("Job", (), {"name": "", "home": self.folder / "home", "selected": None})
        return [str(item) for item in upgrades.uninstalled(since(self.tree, "HEAD"), [job])]

    def farm(self):
        variables = self.public | self.caches | {"PYTHONPATH": f"{ROOT}:{self.site}"}
        return Farm(self.folder / "home", self.tree, variables=variables)

    def fuzz(self, *words):
        return self.farm().fuzz(*words, "--executions", "200", "--jobs", "1")

    def gate(self):
        return self.fuzz("gate", "--base", "HEAD")


@pytest.fixture
def shop(tmp_path, monkeypatch):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        yield Shop(tmp_path, f"http://127.0.0.1:{server.server_port}", monkeypatch)
        server.shutdown()
        thread.join()


def contents(*folders):
    files = (file for folder in folders for file in folder.rglob("*") if file.is_file())
    return {file: file.read_bytes() for file in files}


@pytest.mark.nightly_cases("pdm", "pdm-pylock", "pipenv")
@pytest.mark.integration
@pytest.mark.core_cases("uv", "pins")
@pytest.mark.parametrize("form", FORMS)
def test_the_base_gets_the_locked_release_from_the_locked_index(shop, form):
    shop.upgrade(form)
    before = contents(shop.tree, shop.site)
    assert shop.of_base() == "1.0"
    assert contents(shop.tree, shop.site) == before
    assert Installed(shop.folder.glob("home/envs/*/lib/*/site-packages")).versions == {
        "tiny": "1.0"
    }


@pytest.mark.nightly_cases("pdm", "pdm-pylock", "uv-conflicts", "poetry")
@pytest.mark.integration
@pytest.mark.parametrize("form", FORMS)
def test_the_package_manager_shows_an_upgrade_that_is_not_installed(shop, form):
    shop.upgrade(form)
    assert shop.uninstalled() == []
    shop.install("1.0")
    (reason,) = shop.uninstalled()
    assert "it asks for tiny 2.0, but 1.0 is installed" in reason


@pytest.mark.nightly_cases("poetry")
@pytest.mark.integration
@pytest.mark.parametrize("form", ["uv", "uv-pylock", "poetry", "hashes"])
def test_a_release_with_another_hash_is_rejected(shop, form):
    shop.upgrade(form)
    shutil.copy(*(next(shop.folder.glob(f"{it}/tiny/*-1.0-*")) for it in ("public", "private")))
    for cache in ("UV", "POETRY"):
        shutil.rmtree(shop.folder / cache, ignore_errors=True)
    with pytest.raises(DependencyError, match=r"(?i)hash"):
        shop.of_base()


@pytest.mark.nightly
def test_pip_installs_the_base_if_it_has_installed_the_working_tree(shop, monkeypatch):
    run(shop.folder, sys.executable, "-m", "venv", "with-pip")
    monkeypatch.syspath_prepend(next(shop.folder.glob("with-pip/lib/*/site-packages")))
    monkeypatch.setattr(sys, "executable", str(shop.folder / "with-pip/bin/python"))
    monkeypatch.setenv("PIP_INDEX_URL", shop.index)
    write(shop.tree, {"requirements.txt": "tiny==1.0"})
    commit(shop.tree)
    write(shop.tree, {"requirements.txt": "tiny==2.0"})
    shop.install("1.0", "pip")
    assert "it asks for tiny 2.0" in shop.uninstalled()[0]
    shop.install("2.0", "pip")
    assert shop.of_base() == "1.0"


@pytest.mark.integration
def test_groups_that_the_environment_does_not_distinguish_give_no_base(shop):
    shop.lock("uv-conflicts", "1.0")
    commit(shop.tree)
    shop.lock("uv-conflicts", "0.9")
    shop.install("0.9")
    with pytest.raises(DependencyError, match="different versions of tiny"):
        shop.of_base()


@pytest.mark.integration
@pytest.mark.parametrize("name", ["requirements.txt", "pyproject.toml"])
@pytest.mark.parametrize(("bound", "expected"), [("1.0", "2.0"), ("2.0", "1.0")])
def test_a_bound_that_is_raised_to_the_installed_version_is_an_upgrade(
    shop, monkeypatch, name, bound, expected
):
    monkeypatch.setenv("UV_DEFAULT_INDEX", shop.index)
    text = PROJECT + 'dependencies = ["tiny>={}"]' if name == "pyproject.toml" else "tiny>={}"
    write(shop.tree, {name: text.format("0.9")})
    commit(shop.tree)
    write(shop.tree, {name: text.format(bound)})
    shop.install("2.0")
    assert (shop.uninstalled(), shop.of_base()) == ([], expected)


@pytest.mark.integration
def test_a_list_for_another_environment_is_left_out(shop):
    write(shop.tree, {"requirements/oldest.txt": "tiny==0.9", "requirements/docs.txt": "absent==1"})
    commit(shop.tree)
    write(shop.tree, {"requirements/oldest.txt": "tiny==1.0", "requirements/docs.txt": "absent==2"})
    shop.install("2.0")
    assert (shop.uninstalled(), shop.of_base()) == ([], "2.0")


@pytest.mark.integration
def test_the_base_gets_no_engine_of_its_own(shop):
    publish(shop.folder / "public", "0.1", "", "hypothesis")
    write(shop.tree, {"requirements.txt": "hypothesis==0.1\ntiny==1.0"})
    commit(shop.tree)
    write(shop.tree, {"requirements.txt": ""})
    with base_of(shop.tree, Packages.PYTHON):
        first = os.environ["PYTHONPATH"].partition(":")[0]
    assert Installed([first]).versions == {"tiny": "1.0"}


@pytest.mark.nightly
@pytest.mark.parametrize(("before", "after", "code"), [("1.0", "2.0", 1), ("2.0", "2.1", 0)])
def test_the_gate_fails_only_for_the_upgrade_that_brings_a_bug(shop, before, after, code):
    shop.upgrade("uv", before, after)
    done = shop.gate()
    assert (done.code, "as new, because" in done.stderr) == (code, False), done
    assert ("old (the base has it too)" in done.stdout) == (code == 0)


@pytest.mark.nightly_cases("poetry", "pipenv", "included")
@pytest.mark.integration
@pytest.mark.parametrize("form", ["uv", "poetry", "pipenv", "pins", "included"])
def test_the_base_lacks_a_package_that_the_change_has_added(shop, form):
    shop.lock(form, "1.0", "other")
    commit(shop.tree)
    shop.lock(form, "2.0")
    shop.install("2.0")
    with pytest.raises(AssertionError, match="No module named 'tiny'"):
        shop.of_base()


@pytest.mark.nightly
def test_the_gate_fails_for_an_added_package_that_old_code_prefers(shop):
    optional = LIBRARY.replace("import tiny", "try: import tiny\nexcept ImportError: tiny = None")
    write(shop.tree, {"rows.py": optional.replace("(text)\n", "(text) if tiny else text[:1]\n")})
    shop.lock("uv", "1.0", "other")
    commit(shop.tree)
    shop.lock("uv", "2.0")
    shop.install("2.0")
    done = shop.gate()
    assert (done.code, "as new, because" in done.stderr) == (1, False), done


WEB = "Provides-Extra: all\nRequires-Dist: core\nRequires-Dist: quick; extra == 'all'"
DISTRIBUTIONS = {
    "web": {"METADATA": WEB, "RECORD": "web/__init__.py,,"},
    "core": {"RECORD": "core.py,,"},
    "quick": {"METADATA": "Requires-Dist: simd", "RECORD": "quick/__init__.py,,\nquick/a.py,,"},
    "simd": {"RECORD": "_simd.abi3.so,,"},
    "plugin": {"entry_points.txt": "[pytest11]\na = plugin", "RECORD": "plugin.py,,"},
    "space-part": {"RECORD": "space/part/__init__.py,,"},
    "backport": {"RECORD": "dataclasses.py,,"},
    "copied": {"RECORD": "copied.py,,"},
}


@pytest.mark.parametrize(
    ("before", "added", "expected"),
    [
        ("web", "quick", {"quick", "_simd"}),
        ("web", "web[all]", {"quick", "_simd"}),
        ("simd", "quick", {"quick"}),
        ("", "web", {"web", "core"}),
        ("web", "core", set()),
        ("web[all]", "quick", set()),
        ("", "plugin space-part backport copied packaging uninstalled", set()),
    ],
)
def test_only_packages_that_the_base_can_do_without_are_hidden(
    tmp_path, monkeypatch, before, added, expected
):
    for name, files in DISTRIBUTIONS.items():
        metadata = f"Name: {name}\nVersion: 1\n{files.get('METADATA', '')}"
        write(tmp_path / f"site/{name}-1.dist-info", files | {"METADATA": metadata})
    monkeypatch.syspath_prepend(tmp_path / "site")
    tree, base = tmp_path / "tree", tmp_path / "base"
    write(base, {"requirements.txt": before, "src/copied.py": ""})
    write(tree, {"requirements.txt": "\n".join([before, *added.split()])})
    revision = Revision(tree, base, base, tmp_path, tmp_path)
    folders = python_additions.hiding(revision, [base / "requirements.txt"], [])
    assert {module.name for module in pkgutil.iter_modules(folders)} == expected


@pytest.mark.integration
def test_an_upgrade_that_is_not_installed_is_not_tested(shop):
    shop.upgrade("uv")
    shop.install("1.0")
    done = shop.gate()
    assert (done.code, "tiny 2.0, but 1.0 is" in done.stdout + done.stderr) == (3, True), done


@pytest.mark.integration
@pytest.mark.parametrize(
    ("words", "code"),
    [("gate --base HEAD", 1), ("diff HEAD rows:first", 3), ("run rows:first --same-as @HEAD", 3)],
)
def test_a_base_that_cannot_be_installed_excuses_no_bug(shop, words, code):
    shop.upgrade("uv", "2.0", "2.1")
    next(shop.folder.glob("private/tiny/*-2.0-*")).unlink()
    shutil.rmtree(shop.folder / "UV")
    done = shop.fuzz(*words.replace("@", "rows:first@").split())
    assert (done.code, "`uv sync` for uv.lock failed" in done.stderr) == (code, True), done


@pytest.mark.integration
def test_a_missing_package_manager_is_named(shop, monkeypatch):
    write(shop.tree, {"pdm.lock": "before"})
    commit(shop.tree)
    write(shop.tree, {"pdm.lock": "after"})
    write(shop.folder, {"bin/empty": ""})
    (shop.folder / "bin/git").symlink_to(shutil.which("git"))
    monkeypatch.setenv("PATH", str(shop.folder / "bin"))
    assert "install pdm, or add it to PATH" in shop.uninstalled()[0]
    with pytest.raises(DependencyError, match="install pdm, or add it to PATH"):
        shop.of_base()


@pytest.mark.nightly_cases("run rows:first --same-as rows:first@HEAD")
@pytest.mark.integration
@pytest.mark.parametrize(
    "words", ["diff HEAD rows:first", "run rows:first --same-as rows:first@HEAD"]
)
def test_a_comparison_shows_what_an_upgrade_alone_changes(shop, words):
    shop.upgrade("uv")
    done = shop.fuzz(*words.split())
    assert (done.code, "IndexError" in done.stdout) == (1, True), done


@pytest.mark.nightly
def test_bisect_finds_the_commit_that_has_only_changed_the_lock_file(shop):
    write(shop.tree, {".gitignore": "__pycache__\n"})
    shop.upgrade("uv")
    commit(shop.tree)
    upgrade = run(shop.tree, "git", "rev-parse", "HEAD")
    assert shop.fuzz("run").code == 1
    crash = min(shop.folder.glob("home/crashes/crash-*")).name
    done = shop.farm().triage("bisect", crash, "--git", ".")
    assert f"first bad {upgrade[:12]}" in done.stdout, done


@pytest.mark.parametrize(
    ("name", "one", "other", "expected"),
    [
        ("uv.lock", "a", "a # b", True),
        ("requirements.txt", "a==1", "# why\na==1  # via b\n", False),
        ("requirements.txt", "a==1", "-i own\na==1", True),
        ("pyproject.toml", PROJECT, PROJECT + "description = 'new'", False),
        ("pyproject.toml", PROJECT, EXTRA, True),
    ],
)
def test_only_some_changes_may_select_other_packages(tmp_path, name, one, other, expected):
    assert python_files.differ(tmp_path / name, one.encode(), other.encode()) == expected


def test_a_package_that_was_installed_from_the_repository_comes_from_the_base(
    tmp_path, monkeypatch
):
    tree, site = tmp_path / "tree", tmp_path / "site"
    write(tree, {"app/pyproject.toml": "", "libs/own/src/own.py": "VALUE = 'base'"})
    commit(tree)
    origin = {"url": (tree / "libs/own").as_uri(), "dir_info": {}}
    write(site, {"own.py": "VALUE = 'today'", "own-1.dist-info/direct_url.json": origin})
    monkeypatch.syspath_prepend(site)
    monkeypatch.setenv("PYTHONPATH", str(site))
    monkeypatch.setattr(checkouts, "local_projects", checkouts.local_projects.__wrapped__)
    with base_of(tree, Packages.PYTHON, "app") as app:
        assert run(app, sys.executable, "-c", "import own; print(own.VALUE)") == "base"


@pytest.mark.nightly
def test_the_gate_fails_for_a_change_that_breaks_an_installed_workspace_package(tmp_path):
    correct = "def first(text):\n    return text[:1]\n"
    library = "import own\n\ndef first(text: str):\n    return own.first(text)\n"
    farm = Farm(tmp_path / "home", tmp_path / "project")
    files = {"pyproject.toml": FUNCTION, "rows.py": library, "libs/own/src/own.py": correct}
    write(farm.project, files)
    commit(farm.project)
    faulty = correct.replace("[:1]", "[1]")
    origin = {"url": (farm.project / "libs/own").as_uri(), "dir_info": {}}
    site = tmp_path / "site-packages"
    write(site, {"own.py": faulty, "own-1.dist-info/direct_url.json": origin})
    write(farm.project, {"libs/own/src/own.py": faulty})
    farm.variables["PYTHONPATH"] = f"{ROOT}:{site}"
    done = farm.fuzz("gate", "--base", "HEAD", "--executions", "200", "--jobs", "1")
    assert (done.code, "as new, because" in done.stderr) == (1, False), done
