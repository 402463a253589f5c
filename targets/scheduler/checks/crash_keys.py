"""Names the unusual part of an expression for use in a crash key."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from fuzzfarm.targets.scheduler.checks.cron.dialects import Dialect
from fuzzfarm.targets.scheduler.checks.cron.strict_grammar import ACCEPT, assign_fields, read
from fuzzfarm.targets.scheduler.checks.cron.terms import CronField, cut
from fuzzfarm.targets.scheduler.interface import Options


def refused(text: str, dialect: Dialect, options: Options, accepts: Callable[[str], bool]) -> str:
    """Name the smallest part of a valid expression that the subject rejects.

    Each field is tried alone, with stars in the others. The first field that is rejected is blamed.
    If none is, all fields are.
    """
    if text.startswith("@"):
        return "a word"
    placed = assign_fields(text.split(), dialect, options)
    for field, part in placed.items():
        alone = " ".join(part if other is field else _plain(other) for other in placed)
        proper = part != _plain(field) and read(alone, dialect, options).verdict == ACCEPT
        if proper and not accepts(alone):
            return kinds({field: part})
    return kinds(placed)


def kinds(placed: Mapping[CronField, str]) -> str:
    """Name the only term kind other than stars and values, or report that there are several."""
    found = list(_kinds(placed))
    if not found:
        return "stars and values"
    return found[0] if len(found) == 1 else "several unusual fields"


def _kinds(placed: Mapping[CronField, str]) -> Iterator[str]:
    for field, part in placed.items():
        terms = cut(part)
        forms = {term.kind + ("/step" if term.step else "") for term in terms}
        several = " in a list" if len(terms) > 1 else ""
        for form in sorted(forms - {"value", "star", "question"}):
            yield f"{field.value[0]} {form}{several}"


def _plain(field: CronField) -> str:
    return "0" if field is CronField.SECOND else "*"
