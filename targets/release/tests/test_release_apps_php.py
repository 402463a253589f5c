"""The check `apps` installs, populates and reads real applications through their own pages.

These nightly tests need the Debian packages mariadb-server, npm, php-cli, php-laravel-framework,
php-mysql, php-sqlite3, wordpress and wordpress-theme-twentytwentythree. npm fetches the WordPress
plugin for SQLite.
"""

from __future__ import annotations

import json
import pathlib
import shutil
import sqlite3
import subprocess

import pytest

from fuzzfarm.targets.release.apps.check import check
from fuzzfarm.targets.release.project import FILES, project
from fuzzfarm.targets.toolkit.oracles import Violation

PROJECTS = pathlib.Path(__file__).parent / "projects"
WORDPRESS = "/usr/share/wordpress/wp-load.php"
LARAVEL = "/usr/share/php/Illuminate/autoload.php"
pytestmark = pytest.mark.integration


@pytest.fixture
def here(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    monkeypatch.setenv(FILES, str(tmp_path / "files"))
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    return tmp_path / "work"


def bring(name: str, here: pathlib.Path, *needed: str) -> None:
    """Copy a sample project, or skip the test if a program or file that it needs is missing."""
    missing = [one for one in needed if not (shutil.which(one) or pathlib.Path(one).exists())]
    if missing:
        pytest.skip(f"no {', '.join(missing)}: see the docstring of this module")
    shutil.copytree(PROJECTS / name, here, dirs_exist_ok=True)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("database", "program"),
    [("mariadb", "mariadbd"), pytest.param("sqlite", "npm", marks=pytest.mark.nightly)],
)
def test_wordpress_is_installed_and_accepts_content(
    here: pathlib.Path, database: str, program: str
) -> None:
    bring("wordpress", here, "php", WORDPRESS, program)
    (here / f"{database}.sh").rename(here / "database.sh")
    assert check(b"blog 1", project()).startswith("9 pages, started in ")


def test_laravel_migrates_and_answers(here: pathlib.Path) -> None:
    bring("laravel", here, "php", LARAVEL)
    assert check(b"items 1", project()).startswith("4 pages, started in ")
    with sqlite3.connect(here / "database" / "items.sqlite") as database:
        assert database.execute("SELECT name FROM items").fetchall() == [("a bell & a book",)]
        (migrated,) = database.execute("SELECT migration, batch FROM migrations").fetchall()
    database.close()
    assert migrated == ("2026_01_01_000000_create_items", 1)
    listed = subprocess.run(
        ["php", "artisan", "route:list", "--json"], capture_output=True, check=True, timeout=300
    )
    assert [(route["method"], route["uri"]) for route in json.loads(listed.stdout)] == [
        ("GET|HEAD", "/"),
        ("GET|HEAD", "api/items"),
        ("POST", "items"),
    ]


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ("logger()->warning('few are left');", r"page /api/items: log: .*\.WARNING: few are left"),
        ("$few = $none;", r"page /api/items: status: expected 200, got 500; .*Undefined variable"),
        ("error_log('PHP Notice:  few');", r"page /api/items: log: .*PHP Notice:  few"),
    ],
)
def test_a_bug_in_a_laravel_application_is_reported(
    here: pathlib.Path, fault: str, message: str
) -> None:
    bring("laravel", here, "php", LARAVEL)
    routes = here / "routes" / "web.php"
    old = "fn () => app('db')->table('items')->pluck('name')"
    text = routes.read_text(encoding="utf-8")
    assert old in text
    new = f"function () {{ {fault} return app('db')->table('items')->pluck('name'); }}"
    routes.write_text(text.replace(old, new), encoding="utf-8")
    with pytest.raises(Violation, match=message):
        check(b"items 1", project())


@pytest.mark.parametrize("options", ["", "-n "])
def test_a_php_warning_is_reported_with_and_without_php_ini(
    here: pathlib.Path, options: str
) -> None:
    """Without php.ini, PHP writes the warning only into the page."""
    bring("laravel", here, "php")
    (here / "public" / "index.php").write_text("<p>Hello <?= $name ?>", encoding="utf-8")
    start = f"start = 'php {options}-S 127.0.0.1:{{port}} -t public'"
    text = f"[project]\nname = 'hello'\n[tool.fuzzfarm.apps.hello]\n{start}\n"
    (here / "pyproject.toml").write_text(text, encoding="utf-8")
    with pytest.raises(Violation, match=r"page /: (log|text): .*Warning: +Undefined variable"):
        check(b"hello 1", project())
