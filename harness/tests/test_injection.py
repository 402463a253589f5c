"""The injection detectors, in whole runs."""

from __future__ import annotations

import pathlib

import pytest

from fuzzfarm.harness.tests import injectable
from fuzzfarm.harness.tests.injectable import project_of
from fuzzfarm.harness.tests.projects import Run

ROOTS = "roots=('mine/files',)"


def test_flawed(tmp_path):
    flawed = injectable.FLAWED | injectable.FLAWED_WITH_ROOT
    bodies = {name: body for name, (_, body) in flawed.items()}
    project = project_of(tmp_path, bodies, dict.fromkeys(injectable.FLAWED_WITH_ROOT, ROOTS))
def test_correct(tmp_path):
    bodies = injectable.CORRECT | injectable.CORRECT_WITH_ROOT
    project = project_of(tmp_path, bodies, dict.fromkeys(injectable.CORRECT_WITH_ROOT, ROOTS))
