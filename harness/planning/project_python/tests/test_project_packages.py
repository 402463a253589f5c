"""The farm's packages for another Python: pure ones are linked, and compiled ones installed."""

import importlib.metadata
import sys
import zipfile

import pytest

from fuzzfarm.harness.planning.project_python import packages
from fuzzfarm.harness.planning.project_python.interpreter import probe
from fuzzfarm.targets.support.errors import MissingError

OTHER_PYTHON = "cp38-cp38-manylinux2014_x86_64"


def files(name, version, tag="py3-none-any", requires=""):
    info = f"{name}-{version}.dist-info"
    found = {
        f"{name}.py": f"TAG = {tag!r}\n",
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n{requires}",
        f"{info}/WHEEL": f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {tag}\n",
    }
    return found | {f"{info}/RECORD": "".join(f"{path},,\n" for path in (*found, f"{info}/RECORD"))}


@pytest.fixture
def own(tmp_path):
    """Return the folder of a farm that was installed for another Python."""
    requires = "Requires-Dist: backport; python_version >= '3.11'\n"
    installed = files("pure", "1", requires=requires)
    for name in ("compiled", "outdated", "unavailable"):
        installed |= files(name, "1", OTHER_PYTHON)
    for path, text in installed.items():
        (tmp_path / "own" / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "own" / path).write_text(text)
    return [str(tmp_path / "own")]


@pytest.mark.integration
def test_each_package_is_provided_in_the_closest_version(own, tmp_path, monkeypatch):
    index = tmp_path / "index"
    for name, version in (("compiled", 1), ("compiled", 2), ("outdated", 2), ("backport", 3)):
        (index / name).mkdir(parents=True, exist_ok=True)
        with zipfile.ZipFile(index / name / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
            for path, text in files(name, version).items():
                wheel.writestr(path, text)
        links = (f'<a href="{it.name}">{it.name}</a>' for it in (index / name).glob("*.whl"))
        (index / name / "index.html").write_text("\n".join(links))
    monkeypatch.setenv("UV_DEFAULT_INDEX", index.as_uri())
    folder = packages.provide(probe(sys.executable), own, tmp_path / "cache")
    found = {it.name: it.version for it in importlib.metadata.distributions(path=[str(folder)])}
    assert found == {"pure": "1", "compiled": "1", "outdated": "2", "backport": "3"}
    assert (folder / "pure.py").is_symlink()
    assert OTHER_PYTHON not in (folder / "compiled.py").read_text()

    monkeypatch.setenv("UV_DEFAULT_INDEX", "http://127.0.0.1:1")
    assert packages.provide(probe(sys.executable), own, tmp_path / "cache") == folder


def test_an_unreachable_index_is_not_cached_as_a_missing_wheel(own, tmp_path, monkeypatch):
    monkeypatch.setenv("UV_DEFAULT_INDEX", "http://127.0.0.1:1")
    monkeypatch.setenv("UV_HTTP_RETRIES", "0")
    with pytest.raises(MissingError, match="cannot download"):
        packages.provide(probe(sys.executable), own, tmp_path / "cache")
    assert list((tmp_path / "cache").iterdir()) == []
