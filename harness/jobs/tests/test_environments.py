"""A pinned version gets its own environment, which is built once and rebuilt if incomplete."""

from __future__ import annotations

import concurrent.futures
import importlib.util
import json
import os
import pathlib
import subprocess
import sys
import types

import pytest

from fuzzfarm.harness.jobs import environments, indexes
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.kinds import Subject

PINNED = "0.5.0"


def subject(
    package: str | None = "sqlparse",
    requires: tuple[str, ...] = (),
    pins: dict[str, tuple[str, ...]] | None = None,
) -> Subject:
    return Subject("m:a", "s", package, requires=requires, pins=types.MappingProxyType(pins or {}))


def output_of(python: pathlib.Path, program: str) -> str:
    """Return the program's output in that environment, without the caller's import paths."""
    environ = {key: value for key, value in os.environ.items() if key != "PYTHONPATH"}
    done = subprocess.run(
        [python, "-P", "-c", program],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
        cwd="/",
        env=environ,
        stdin=subprocess.DEVNULL,
    )
    return done.stdout.strip() or done.stderr.strip().splitlines()[-1]


@pytest.fixture(scope="module")
def envs(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Return the folder for this module's environments, with one already built."""
    folder = tmp_path_factory.mktemp("home") / "envs"
    made = environments.prepare(folder, subject(), PINNED)
    assert made.created
    assert made.version == PINNED
    assert made.python == folder / f"sqlparse-{PINNED}" / "bin" / "python"
    return folder


def test_without_requirements_the_farms_own_interpreter_is_used(tmp_path: pathlib.Path) -> None:
    """No environment is built, and the installed version is reported."""
    own = environments.prepare(tmp_path / "envs", subject("packaging"), None)
    assert own.python == pathlib.Path(sys.executable)
    assert own.version is not None
    assert environments.prepare(tmp_path, subject(None), None).version is None
    assert not (tmp_path / "envs").exists()


def test_an_environment_is_made_once(envs: pathlib.Path) -> None:
    """The second time it is only looked up, and no network is needed."""
    again = environments.prepare(envs, subject(), PINNED)
    assert (again.created, again.version) == (False, PINNED)


@pytest.mark.integration
def test_a_worker_finds_what_it_imports(envs: pathlib.Path) -> None:
    """The worker sees the pinned version, fuzzfarm's packages and the engine, but nothing else."""
    python = environments.prepare(envs, subject(), PINNED).python
    assert output_of(python, "import sqlparse; print(sqlparse.__version__)") == PINNED
    rooms = "import fuzzfarm.harness.workers.protocol.spec, fuzzfarm.corpus"
    assert output_of(python, f"{rooms}; print('fine')") == "fine"
    discovered = (
        "from fuzzfarm.targets.discovery import registry; print(len(registry.discover().broken))"
    )
    assert output_of(python, discovered) == "0"
    if importlib.util.find_spec("atheris") is not None:
        assert output_of(python, "import atheris; print(callable(atheris.Setup))") == "True"
    for absent in (
        "click",
        "packaging",
        "hiredis",
        "redis",
        "rich",
        "dotenv",
        "elftools",
        "tomlkit",
    ):
        assert f"No module named '{absent}'" in output_of(python, f"import {absent}")
    order = output_of(python, "import sys; print(*sys.path[-2:])").split()
    assert [pathlib.Path(path).name for path in order] == ["site-packages", "bring"]


def test_further_packages_are_brought_along(envs: pathlib.Path, tmp_path: pathlib.Path) -> None:
    """A target from an installed package is linked into an existing environment."""
    (tmp_path / "brought_q").mkdir()
    (tmp_path / "brought_q" / "__init__.py").write_text("X = 7\n", encoding="utf-8")
    made = environments.prepare(envs, subject(), PINNED, brings=(tmp_path / "brought_q",))
    assert not made.created
    assert output_of(made.python, "import brought_q; print(brought_q.X)") == "7"


def test_links_follow_a_farm_that_moved(envs: pathlib.Path) -> None:
    """A dangling link to an old installation is repaired on the next use."""
    link = envs / f"sqlparse-{PINNED}" / "bring" / "fuzzfarm"
    right = link.readlink()
    link.unlink()
    link.symlink_to("/nowhere/fuzzfarm")
    environments.prepare(envs, subject(), PINNED)
    assert link.readlink() == right


@pytest.mark.integration
def test_half_made_environments_are_remade(tmp_path: pathlib.Path) -> None:
    """An environment is rebuilt if it lacks its last file or is for another Python.

    Leftovers are removed.
    """
    folder = tmp_path / f"sqlparse-{PINNED}"
    (folder / "bin").mkdir(parents=True)
    (tmp_path / f"sqlparse-{PINNED}.making-1").mkdir()
    made = environments.prepare(tmp_path, subject(), PINNED)
    assert made.created
    record = json.loads((folder / environments.MADE).read_text(encoding="utf-8"))
    (folder / environments.MADE).write_text(json.dumps({**record, "python": "2.7"}), "utf-8")
    assert environments.prepare(tmp_path, subject(), PINNED).created
    assert [path.name for path in tmp_path.iterdir() if path.is_dir()] == [folder.name]


@pytest.mark.integration
def test_a_projects_settings_choose_no_versions(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Those settings are for the project's own environment. Only its package sources are used."""
    (tmp_path / "links").mkdir()
    (tmp_path / "pyproject.toml").write_text(
        '[tool.uv]\noverride-dependencies = ["sqlparse==0.4.4"]\nexclude-newer = "2020-01-01"\n'
        'find-links = ["links"]\nextra-index-url = ["https://example.invalid/simple"]\n',
        encoding="utf-8",
    )
    (tmp_path / "below").mkdir()
    monkeypatch.chdir(tmp_path / "below")
    monkeypatch.setenv("UV_OVERRIDE", str(tmp_path / "overrides.txt"))
    monkeypatch.delenv("UV_FIND_LINKS", raising=False)
    monkeypatch.delenv("UV_INDEX", raising=False)
    found = indexes.variables(pathlib.Path.cwd())
    assert found["UV_FIND_LINKS"] == str(tmp_path / "links")
    assert found["UV_INDEX"] == "https://example.invalid/simple"
    assert "UV_OVERRIDE" not in found
    text = (tmp_path / "pyproject.toml").read_text(encoding="utf-8")
    (tmp_path / "pyproject.toml").write_text(text.partition("find-links")[0], encoding="utf-8")
    monkeypatch.undo()
    monkeypatch.chdir(tmp_path / "below")
    assert environments.prepare(tmp_path / "envs", subject(), PINNED).version == PINNED


@pytest.mark.integration
def test_another_version_than_was_asked_for_is_rejected(tmp_path: pathlib.Path) -> None:
    recipe = environments.Recipe(("sqlparse==0.5.1",), (f"sqlparse=={PINNED}",), "sqlparse")
    with pytest.raises(
        MissingError, match=rf"asked for sqlparse=={PINNED}, but uv installed 0.5.1"
    ):
        environments.keep(tmp_path / "env", recipe, ())
    assert not (tmp_path / "env").exists()


@pytest.mark.integration
def test_concurrent_processes_build_an_environment_once(tmp_path: pathlib.Path) -> None:
    """The second process waits for the first, and uses its environment."""
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        jobs = [pool.submit(environments.prepare, tmp_path, subject(), PINNED) for _ in range(4)]
        made = [job.result(timeout=120) for job in jobs]
    assert sorted(item.created for item in made) == [False, False, False, True]
    assert {item.python for item in made} == {tmp_path / f"sqlparse-{PINNED}" / "bin" / "python"}


@pytest.mark.integration
@pytest.mark.parametrize(
    ("version", "with_", "expected"),
    [
        ("0.0.99", (), "no version of sqlparse==0.0.99"),
        (PINNED, ("packaging>99",), "packaging>99"),
    ],
)
def test_a_failed_installation_is_reported(
    tmp_path: pathlib.Path, version: str, with_: tuple[str, ...], expected: str
) -> None:
    """One line gives the requirement, uv's reason and the fix. No files are left."""
    with pytest.raises(MissingError) as caught:
        environments.prepare(tmp_path, subject(), version, with_)
    line = str(caught.value)
    assert caught.value.exit_code == 3
    assert line.startswith("cannot install ")
    assert expected in line
    assert "--with REQUIREMENT" in line
    assert "\n" not in line
    assert [path for path in tmp_path.iterdir() if path.is_dir()] == []


@pytest.mark.parametrize(
    ("with_", "expected"),
    [
        ("two words", "malformed requirement 'two words'"),
        ("x==", "malformed requirement"),
        ("./folder", "malformed requirement"),
        ("-r file", "malformed requirement"),
        ("x @ https://host.invalid/x.whl", "is a URL or path"),
        ("SQLParse<1", "names the subject's own package, which is pinned to 0.5.0"),
    ],
)
def test_a_malformed_requirement_is_reported(
    tmp_path: pathlib.Path, with_: str, expected: str
) -> None:
    """The error comes before anything is built."""
    with pytest.raises(FarmError) as caught:
        environments.prepare(tmp_path / "envs", subject(), PINNED, (with_,))
    assert type(caught.value) is FarmError
    assert expected in str(caught.value)
    assert not (tmp_path / "envs").exists()


@pytest.mark.parametrize(
    ("requested", "version", "with_", "wanted"),
    [
        (subject("a", ("a>=5", "program:sh")), "4", (), ["a==4"]),
        (subject("a", ("a[x]>=5",)), "4", (), ["a[x]==4"]),
        (subject("a", ("a>=5", "b>=2")), "4", (), ["a==4", "b>=2"]),
        (subject("a", ("b>=2",)), "4", ("B<2",), ["B<2", "a==4"]),
        (subject("a", (), {"<5": ("b<2", "b>1"), ">=5": ("c",)}), "4", (), ["a==4", "b<2", "b>1"]),
        (subject("a", ("b",), {"<5": ("b<2",)}), "4", ("b<1",), ["a==4", "b<1"]),
        (subject("a", (), {"<5": ("b",)}), "5rc1", (), ["a==5rc1"]),
        (subject("a", ("a>=5",)), None, ("b",), ["a>=5", "b"]),
        (subject("a", ("a>=5",)), None, ("a<5",), ["a<5"]),
        (subject(None), None, ("b",), ["b"]),
    ],
)
def test_precedence_of_requirements(
    requested: Subject, version: str | None, with_: tuple[str, ...], wanted: list[str]
) -> None:
    """The order is the pinned version, `--with`, the subject's own pins, then its requirements."""
    assert list(environments.wanted_requirements(requested, version, with_)) == wanted


def test_the_name_of_an_environment_describes_its_content() -> None:
    """The name has the package and version, and a hash only if there are further requirements."""
    assert environments.folder_name(subject("Zope.a"), "4", ("Zope.a==4",)) == "zope-a-4"
    more = environments.folder_name(subject("a"), "4", ("a==4", "b"))
    other = environments.folder_name(subject("a"), "4", ("a==4", "c"))
    assert more.startswith("a-4-")
    assert more != other


def test_a_malformed_range_is_reported() -> None:
    """The range is one of the pins that a subject declares."""
    with pytest.raises(FarmError, match="'old' is not a version range"):
        environments.wanted_requirements(subject("a", (), {"old": ("b",)}), "4", ())


@pytest.mark.parametrize(
    ("stderr", "expected"),
    [
        (
            "  × No solution found when resolving dependencies:\n"
            "  ╰─▶ Because there is no version of x==9 and you require\n"
            "      x==9, we can conclude that your requirements are unsatisfiable.\n",
            "Because there is no version of x==9 and you require x==9",
        ),
        (
            "warning: odd\nerror: Failed to fetch: `x`\n  Caused by: no route\n",
            "Failed to fetch: `x`: no route",
        ),
        (
            "  × Failed to build `x==1`\n  ├─▶ The build backend returned an error\n"
            "  ╰─▶ Call failed (exit status: 1)\n\n      [stderr]\n      Traceback\n",
            "Failed to build `x==1`: The build backend returned an error: "
            "Call failed (exit status: 1)",
        ),
        ("", "uv gave no reason"),
        ("error: " + "x" * 999, "x" * 399 + "…"),
    ],
)
def test_uvs_reason_fits_into_a_line(stderr: str, expected: str) -> None:
    """Boxes, warnings and logs are removed, for old and new versions of uv."""
    assert environments.essence(stderr) == expected


def test_linked_packages_are_compiled_once_for_all_environments(envs: pathlib.Path) -> None:
    """The bytecode file of a linked package is named by the link's target, not the environment."""
    code = (
        "import sys; sys.dont_write_bytecode = True; "
        "from fuzzfarm.harness.workers.instrumentation import code_cache as bytecode; "
        "bytecode.keep(); "
        "import sortedcontainers as brought; print(brought.__file__, brought.__cached__)"
    )
    source, kept = output_of(environments.prepare(envs, subject(), PINNED).python, code).split()
    assert str(envs) in source
    assert str(envs) not in kept
    assert pathlib.Path(kept).is_file()
