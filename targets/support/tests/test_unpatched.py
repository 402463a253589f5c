"""A test's patches of the standard library are undone for the farm's code, and only for it."""

from __future__ import annotations

import os
import pathlib
from unittest import mock

import pytest

from fuzzfarm.targets.support import unpatched


@pytest.fixture(autouse=True)
def _remembered(monkeypatch: pytest.MonkeyPatch) -> None:
    """Record the originals for one test; other tests of this process must not inherit them."""
    fresh = {"_standard": [], "_importers": unpatched._Importers(), "_known": set()}
    for name, empty in fresh.items():
        monkeypatch.setattr(unpatched, name, empty)
    unpatched.remember()


def test_a_patch_of_an_inherited_method_is_undone() -> None:
    """`Path` has no `with_suffix` of its own, so the patch adds a name instead of replacing one."""
    with mock.patch("pathlib.Path.with_suffix", return_value="mocked"):
        with unpatched.Patches():
            assert str(pathlib.Path("a").with_suffix(".b")) == "a.b"
        assert str(pathlib.Path("a").with_suffix(".b")) == "mocked"


def test_a_deleted_function_comes_back_for_the_farm(monkeypatch: pytest.MonkeyPatch) -> None:
    """Tests delete functions to imitate other platforms."""
    patches = unpatched.Patches()
    with patches.applied():
        monkeypatch.delattr(os, "fork")
    assert hasattr(os, "fork")
    patches.apply()
    assert not hasattr(os, "fork")


def test_a_patch_of_a_farm_module_alone_is_undone() -> None:
    """A signal handler sees this state while the patches of pyfakefs are half undone."""
    with mock.patch.object(unpatched, "pathlib"), unpatched.Patches():
        assert vars(unpatched)["pathlib"] is pathlib
