"""A first run compiles and patches only what it needs, and the next machine can reuse that."""

from __future__ import annotations

import dataclasses
import pathlib
import shutil

import pytest

from fuzzfarm.harness.tests.instrumented import python, write
from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.targets.support import user_cache

RULE = """
def rule_{0}(text):
    if text.startswith("secret-{0}"):
        return {0}
    return len(text)
"""
TEST = """
from hypothesis import given, strategies as st
import shop

@given(st.text("ab") | st.characters(categories=["Lu"]))
def test_price(text):
    assert shop.rule_0(text) + shop.rule_1(text) >= 0
"""


def files_in(folder: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.integration
def test_a_run_caches_the_functions_that_ran_and_the_tables_but_no_constant(tmp_path):
    pytest.importorskip("atheris")
    shop = "".join(map(RULE.format, range(500)))
    farm = write(tmp_path, {"pyproject.toml": "", "shop.py": shop, "test_shop.py": TEST})
    cache = tmp_path / "portable"
    farm = dataclasses.replace(farm, variables={user_cache.PORTABLE: str(cache)})
    assert farm.fuzz("run", "--executions", "30", "--jobs", "1").code == 0
    assert len(files_in(cache / code_cache.INSTRUMENTED)) == 3
    assert list(cache.glob("hypothesis/unicode_data/*/charmap*"))
    assert not (farm.project / ".hypothesis/unicode_data").exists()
    assert not any(b"secret-1" in data for data in files_in(cache).values())


@pytest.mark.integration
def test_a_new_installation_of_a_package_is_not_compiled_again(tmp_path, monkeypatch):
    monkeypatch.setenv(user_cache.PORTABLE, str(tmp_path / "portable"))
    script = """
        import sys
        from fuzzfarm.harness.workers.instrumentation import code_cache
        code_cache.keep()
        compiled = []
        sys.addaudithook(lambda event, given: event == "compile" and compiled.append(given[1]))
        import library
        has_own_path = library.where.__code__.co_filename == library.__file__
        print(len(compiled), has_own_path, library.where())
    """
    first, second, edited = (tmp_path / name / "site-packages" for name in "abc")
    first.mkdir(parents=True)
    (first / "library.py").write_text("def where(): return 'here'")
    assert python(script, first).split() == ["1", "True", "here"]
    for copy in (second, edited):
        shutil.copytree(first, copy, ignore=shutil.ignore_patterns("__pycache__"))
    assert python(script, second).split() == ["0", "True", "here"]
    (edited / "library.py").write_text("def where(): return 'gone'")
    assert python(script, edited).split() == ["1", "True", "gone"]


def test_a_portable_folder_that_others_may_write_is_not_trusted(tmp_path, monkeypatch):
    monkeypatch.setenv(user_cache.PORTABLE, str(tmp_path))
    tmp_path.chmod(0o777)
    assert user_cache.portable_folder.__wrapped__() == user_cache.folder()
    tmp_path.chmod(0o700)
    assert user_cache.portable_folder.__wrapped__() == tmp_path
