"""A function is patched once, when it is first called, and behaves the same from the cache."""

from __future__ import annotations

import json
import pathlib
import sys

import pytest

from fuzzfarm.harness.workers.instrumentation import code_cache, patch_cache, string_hooks, variants

pytest.importorskip("atheris")
SUBJECT = """
LARGE = 0x5A17_F02D_CAFE << 64

def ask(number):
    def within():
        return [part for part in range(3) if part < number]
    if number > {limit}:
        return "many", 0x5A17_F02D_CAFE << 64
    return within()

def greet(text):
    return text.startswith("hello")

def add(number):
    return number + 1 if number else 0

def unused(number):
    return number < 0
"""
ATHERIS_ENGINE = (None, patch_cache.Hooks(counts=True, compares=False))
CHOICES_ENGINE = (string_hooks.rewritten, patch_cache.COUNTS)


@pytest.fixture
def patched(tmp_path, monkeypatch):
    """Use an empty cache, and return a function that takes the names of what was patched."""
    names, patch = [], patch_cache._new_patch

    def noting(code, hooks):
        names.append(code.co_name)
        return patch(code, hooks)

    def take():
        taken, names[:] = sorted(names), []
        return taken

    monkeypatch.setattr(patch_cache, "_new_patch", noting)
    for name in ("folder", "portable_folder"):
        monkeypatch.setattr(code_cache, name, lambda: tmp_path / "cache")
    monkeypatch.setattr(variants, "sources", {})
    monkeypatch.setattr(sys.modules["atheris"], "_trace_cmp", string_hooks.compares)
    return take


def load(path: pathlib.Path, engine=ATHERIS_ENGINE, limit: int = 7) -> dict:
    """Write the subject, and return its namespace as a new process would import it."""
    rewrite, hooks = engine
    path.write_text(SUBJECT.format(limit=limit), encoding="utf-8")
    plain = compile(path.read_bytes(), str(path), "exec")
    names = {}
    exec(variants.SubjectModule("subject", str(path), plain, rewrite).instrument(hooks), names)
    return names


def answers(subject: dict) -> str:
    return json.dumps([subject["ask"](number) for number in (1, 2, 9)])


def test_only_the_functions_that_are_called_are_patched(tmp_path, patched):
    subject = load(tmp_path / "subject.py")
    assert patched() == []
    assert subject["ask"](2) == [0, 1]
    assert patched() == ["ask", "within"]
    assert subject["ask"](9) == ("many", subject["LARGE"]), "a constant may equal a placeholder"
    assert patched() == []


def test_another_clone_or_another_constant_needs_no_patching(tmp_path, patched):
    first = answers(load(tmp_path / "subject.py", limit=700))
    assert patched() == ["ask", "within"]
    assert answers(load(tmp_path / "clone.py", limit=700)) == first
    assert load(tmp_path / "subject.py", limit=800)["ask"](750) == [0, 1, 2]
    assert patched() == []


def test_engines_share_the_functions_that_they_patch_alike(tmp_path, patched):
    for engine, expected in (
        (ATHERIS_ENGINE, ["add", "ask", "greet", "within"]),
        (CHOICES_ENGINE, ["ask", "greet"]),
        (CHOICES_ENGINE, []),
    ):
        subject = load(tmp_path / "subject.py", engine)
        assert (subject["add"](1), subject["ask"](1), subject["greet"]("hello")) == (2, [0], True)
        # Since Python 3.12, a comprehension's comparison is part of the function around it.
        assert set(patched()) - {"within"} == set(expected) - {"within"}


@pytest.mark.parametrize("damage", [b"", b"x", b"\xe9\x01\0\0\0"])
def test_a_damaged_cache_file_is_replaced(tmp_path, patched, damage):
    first = answers(load(tmp_path / "subject.py", CHOICES_ENGINE))
    for kept in (tmp_path / "cache").glob("*/*/*"):
        kept.write_bytes(damage)
    patched()
    assert answers(load(tmp_path / "subject.py", CHOICES_ENGINE)) == first
    assert patched() == ["ask", "within"]
    assert answers(load(tmp_path / "subject.py", CHOICES_ENGINE)) == first
    assert patched() == []


def test_an_edit_during_the_run_does_not_reach_a_function_that_has_not_run(tmp_path, patched):
    subject = load(tmp_path / "subject.py", CHOICES_ENGINE)
    (tmp_path / "subject.py").write_text(SUBJECT.format(limit=1), encoding="utf-8")
    assert subject["ask"](2) == [0, 1]
    assert patched() == ["ask", "within"]
