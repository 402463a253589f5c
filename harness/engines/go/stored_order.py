"""Gives each value of a stored Go input to the parameter that had it when the input failed."""

from __future__ import annotations

from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value, digest, meaning_of, successors
from fuzzfarm.targets.frontends.gofuzz import source
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings


def adapted(data: bytes, settings: GoSettings) -> tuple[bytes, CaseReport | None]:
    """Return an input in the current order of the parameters, and the order that `data` has."""
    lines = [line for line in data.split(b"\n") if line.strip()]
    values = lines[1:]  # the first line names the format
    if len(values) < 2 or not settings.function:
        return data, None
    declared = source.parameters_of(settings.folder, settings.function).split(",")
    names = [words[0] for parameter in declared if (words := parameter.split())]
    if not len(values) == len(names) == len({*names}):
        return data, None
    now = Meaning((Step(arguments=tuple(map(Value, names))),), digest(data))
    stored = meaning_of(data) or now
    old_names = [value.name for value in stored.values()]
    new_names = successors(old_names, names)
    if stored.choices != now.choices or not len(new_names) == len(old_names) == len(names):
        return data, CaseReport(meaning=now)
    by_name = {new_names[name]: value for name, value in zip(old_names, values, strict=True)}
    if [*by_name] == names:
        return data, CaseReport(meaning=now)
    ordered = b"\n".join([lines[0], *(by_name[name] for name in names), b""])
    return ordered, CaseReport(meaning=stored, is_rebuilt=True)
