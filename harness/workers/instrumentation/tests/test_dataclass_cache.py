"""Cached dataclass methods equal those that Python would compile."""

from __future__ import annotations

import pytest

from fuzzfarm.harness.workers.instrumentation import code_cache, dataclass_cache

compiled = dataclass_cache.compiled.__wrapped__


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(code_cache, "portable_folder", lambda: tmp_path)
    return tmp_path / code_cache.METHODS


def test_a_text_is_compiled_once(folder, monkeypatch) -> None:
    first = compiled("a = 1")
    monkeypatch.setattr(dataclass_cache, "compile", None, raising=False)
    assert compiled("a = 1") == first


def test_damaged_code_and_that_of_another_text_are_skipped(folder) -> None:
    right = compiled("a = 1")
    (mine,) = folder.iterdir()
    compiled("a = 2")
    (other,) = set(folder.iterdir()) - {mine}
    for content in (b"", mine.read_bytes()[:30], other.read_bytes()):
        mine.write_bytes(content)
        assert compiled("a = 1") == right
