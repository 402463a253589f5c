"""The inventory: what the code imports, exports and declares outranks what a file is called."""

import json

import pytest

from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.api.naming import own_applications, recognize
from fuzzfarm.targets.support.inventory.package_files import is_test
from fuzzfarm.targets.support.inventory.project_files import Inventory

PLAIN = "def first(text):\n    return text[:1]\n"
TEST = "def test_first():\n    assert True\n"
COMMAND = "import argparse\n\ndef main():\n    argparse.ArgumentParser().parse_args()\n"
LAB = {"pyproject.toml": '[project]\nname = "lab"\n', "lab/__init__.py": ""}


@pytest.mark.parametrize(
    "name",
    [
        "core",
        "t_test",
        "test_plans",
        "testing",
        "script",
        "main",
        "cli",
        "setup",
        "wsgi",
        "samples/rates",
        "examples/__init__",
        "fixtures/league",
        "docs/render",
        "build/__init__",
    ],
)
def test_a_plain_module_is_public_whatever_it_is_called(tmp_path, name):
    write(tmp_path, LAB | {f"lab/{name}.py": PLAIN})
    file = tmp_path / f"lab/{name}.py"
    assert Inventory(tmp_path).entry(file).role == "public"
    assert not is_test(f"lab/{name}".replace("/", ".").removesuffix(".__init__"), str(file))


@pytest.mark.parametrize(
    ("name", "text", "importing", "role"),
    [
        ("lab/core_test.py", TEST, "", "test"),
        ("lab/core_test.py", TEST, "from lab.core_test import test_first", "internal"),
        ("lab/core_test.py", TEST, "from . import (\n    core_test,\n)", "internal"),
        ("lab/core_test.py", TEST, "def f():\n    import lab.core_test", "internal"),
        ("lab/core_test.py", TEST, "import_module('.core_test', __name__)", "internal"),
        ("lab/t_test.py", "def test(a, b):\n    return a - b\n", "", "public"),
        ("lab/tests/deep/test_core.py", TEST, "", "test"),
        ("lab/cli.py", COMMAND, "", "script"),
        ("lab/cli.py", "__all__ = ['main']\n" + COMMAND, "", "public"),
        ("lab/demo.py", "print('hello')\n", "", "script"),
        ("lab/__main__.py", PLAIN, "", "script"),
        ("lab/_core.py", PLAIN, "", "internal"),
        ("lab/samples/rates.json", "{}", "", "data"),
        ("lab/constraints.txt", "", "", "data"),
        ("block.json", "{}", "", "data"),
        ("package-lock.json", "{}", "", "build"),
        ("lab/fast.c", "", "", "build"),
        ("_lab/__init__.py", PLAIN, "", "internal"),
        ("tools/release.py", PLAIN, "", "script"),
        ("tools/release.py", PLAIN, "import tools.release", "internal"),
        ("samples/rates.py", PLAIN, "from samples import rates", "internal"),
        ("release.py", PLAIN, "", "script"),
        ("tests/rates.json", "{}", "", "test"),
        ("docs/use.md", "", "", "document"),
    ],
)
def test_the_role_follows_from_the_content_and_the_imports(tmp_path, name, text, importing, role):
    write(tmp_path, LAB | {"lab/__init__.py": importing, name: text})
    assert Inventory(tmp_path).entry(tmp_path / name).role == role


MEMBERS = (
    "packages/a/pyproject.toml packages/a/src/a/__init__.py packages/b/setup.py packages/b/b.py"
)
WORKSPACE = '[tool.uv.workspace]\nmembers = ["packages/*"]\n'


@pytest.mark.parametrize(
    ("settings", "files", "packages"),
    [
        ("", "a/__init__.py b/__init__.py tests/__init__.py docs/conf.py release.py", "a b"),
        ("", "a/__init__.py tests/x/__init__.py tests/y/__init__.py", "a"),
        ("", "src/a/core.py src/b.py", "a"),
        ("", "a.py setup.py test_a.py", "a"),
        ("", "space/a/__init__.py", "space.a"),
        ('project.name = "Bench"', "bench/__init__.py tools/__init__.py", "bench"),
        ('project.name = "samples"', "samples/__init__.py", "samples"),
        ('tool.setuptools.py-modules = ["b"]', "a/__init__.py b.py c.py", "a b"),
        ('tool.setuptools.package-dir."" = "code"', "code/a/__init__.py", "a"),
        ('tool.poetry.packages = [{include = "a", from = "x/y"}]', "x/y/a/__init__.py", "a"),
        ('tool.fuzzfarm.targets = ["aims"]', "a/__init__.py aims/__init__.py", "a"),
        (WORKSPACE, f"top/__init__.py {MEMBERS}", "top a b"),
        (WORKSPACE + 'exclude = ["packages/b"]', MEMBERS, "a"),
        ("", MEMBERS, "a b"),
        ("", f"top/__init__.py {MEMBERS}", "top"),
        ("project = 3\n[tool", "a/__init__.py", "a"),
    ],
)
def test_the_packages_of_each_layout(tmp_path, settings, files, packages):
    write(tmp_path, dict.fromkeys(files.split(), "") | {"pyproject.toml": settings})
    assert [package.name for package in Inventory(tmp_path).public_packages] == packages.split()


WSGI = "def serve(environ, start_response): ...\n"
ROUTER = "class Router:\n    async def __call__(self, scope, receive, send): ...\n"
FACTORY = "def create():\n    made = Flask(__name__)\n    return made\n"


@pytest.mark.parametrize(
    ("source", "name"),
    [
        (WSGI, "serve"),
        (WSGI + ROUTER + "site = Router()", "site"),
        (ROUTER + "class Mine(Router): ...\nsite: Mine = Mine()", "site"),
        ("import fastapi\nsite = fastapi.FastAPI()", "site"),
        ("def wrap():\n    " + WSGI + "    return serve\nsite = wrap()", "site"),
        (FACTORY, "create()"),
        (FACTORY + "site = create()", "site"),
        ("import typer\napp = typer.Typer()", ""),
        ("def read(environ, key): ...\n" + ROUTER, ""),
    ],
)
def test_an_application_is_known_by_the_way_it_is_called(tmp_path, monkeypatch, source, name):
    samples = {"examples/demo.py": WSGI, "tests/test_web.py": WSGI + TEST}
    monkeypatch.chdir(write(tmp_path, LAB | samples | {"lab/web.py": source}))
    found = own_applications()
    assert [*found] == ([f"lab.web:{name}"] if name else [])
    assert all(recognize(text, {}) == [selection] for text, selection in found.items())


@pytest.mark.integration
@pytest.mark.core
def test_list_shows_all_parts_and_the_role_of_each_file(tmp_path):
    test = "from hypothesis import *\n@given(strategies.none())\ndef test_it(value): pass\n"
    files = {"lab/web.py": WSGI, "tests/test_laws.py": test}
    farm = Farm(tmp_path / "home", write(tmp_path / "project", LAB | files))
    parts = json.loads(farm.fuzz("list", "--json").stdout)["project"]
    assert [part["kind"] for part in parts] == ["tests", "package", "application"]
    assert "public    lab/web.py: users of lab can import it" in farm.fuzz("list", "--files").stdout


def test_a_migration_is_recognized_by_its_content(tmp_path):
    revision = "revision = 'a1'\ndown_revision: str | None = None\ndef upgrade(): ...\n"
    migrations = {
        "shop/db/steps/add_users.py": revision,
        "shop/db/env.py": "from alembic import context\ncontext.run_migrations()\n",
        "shop/schema/first.py": "from django.db import migrations\n"
        "class Migration(migrations.Migration): ...\n",
        "history/first.py": revision,
    }
    others = {"shop/migrations.py": "def upgrade(settings): ...\nclass Migration(dict): ...\n"}
    packages = {"shop/__init__.py": PLAIN, "history/__init__.py": ""}
    inventory = Inventory(write(tmp_path, migrations | others | packages))
    assert {inventory.entry(tmp_path / name).role for name in migrations} == {"script"}
    assert inventory.entry(tmp_path / "shop/migrations.py").role == "public"
    assert [package.name for package in inventory.public_packages] == ["shop"]
