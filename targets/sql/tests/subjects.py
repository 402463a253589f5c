"""Makes a subject of this target in the process of a test."""

from fuzzfarm.targets.sql import TARGET
from fuzzfarm.targets.sql.subjects.code import adapt


def shipped(name="reference"):
    return adapt(TARGET.subject(name).described.settings)
