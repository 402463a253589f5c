"""Turns the crash keys that the checks assemble from phrases into readable messages.

A key determines the crash ID, so its phrases must not change. To reword a message, edit the
right-hand side of `_PHRASES`.
"""

from __future__ import annotations

import re
from typing import Any, Final

from fuzzfarm.targets.toolkit.oracles import Violation

_PHRASES: Final = {
    # Results of a search
    "does not move on": "the result does not advance in time",
    "is not asked for": "of the result does not match the expression",
    "a time that its zone does not have": "the result does not exist in its time zone",
    "a time that comes twice runs twice": "a repeated local time runs twice",
    "a match of another": "a match in another",
    "is passed over": "is skipped",
    "gives up though there is a match": "the search ends although there is a match",
    # The circumstances of a failure
    ", of either day field": ", with both day fields restricted",
    ", of a rule": ", with the day rule",
    ", of a range that goes round": ", with a range that wraps around",
    ", in every hour": ", with any hour allowed",
    "at a change of the clock forward": "when the clock goes forward",
    "at a change of the clock back": "when the clock goes back",
    ", in a zone of": ", with a time zone from",
    # Parsing
    "parse: refuses a word": "parse: rejects a valid nickname",
    "parse: refuses": "parse: rejects a valid expression with",
    "describe: refuses": "describe: rejects a valid expression with",
    "parse: accepts": "parse: accepts an invalid expression:",
    "a word that is none": "an unknown nickname",
    "number of fields": "wrong number of fields",
    "never due": "no day ever matches",
    "rules and numbers of weekdays": "a weekday field that mixes rules and numbers",
    "a step of 0 behind": "a step of 0 after",
    "a hash of no range": "an H or R term with an invalid range",
    "question elsewhere": "`?` outside the day fields",
    "question with a step": "`?` with a step",
    "extra elsewhere": "a special term in the wrong field",
    "step of a word": "a step after a special term",
    "junk of other digits": "non-ASCII digits or letters",
    "junk of other signs": "non-ASCII or control characters",
    "junk of a slash without a step": "a slash without a step",
    "junk of a step that is none": "a malformed step",
    "junk of a sign without a value": "`-` or `#` without a value",
    "junk of signs together": "misplaced symbols",
    "junk of letters": "stray letters",
    "other digits": "non-ASCII digits",
    "white space": "unusual whitespace",
    # Descriptions
    "a place left unfilled": "the description has an unfilled placeholder",
    "two blanks in a row": "two spaces in a row",
    "a blank before a comma": "a space before a comma",
    "a sign instead of words": "the description contains raw cron syntax",
    "a number below zero": "the description contains a negative number",
    "two beginnings": "the description combines 'at' with 'every'",
    "a weekday of a term": "a weekday in a term of kind",
    "the half of the day": "AM or PM",
    "is not told": "is missing from the description",
    "too much": "is mentioned that the expression does not select",
    "both of two day fields must match": "the day fields are joined with 'and' instead of 'or'",
    "either of two day fields must match": "the day fields are joined with 'or' instead of 'and'",
    # The check `match`
    "true though it is not due": "returns True for a time that is not due",
    "true though the": "returns True although the",
    "false though it is due": "returns False for a time that is due",
    "at a change of the clock": "near a clock change",
    # The check `jobs`
    "with a death in it": "was interrupted by a crash",
    "a job too many": "there is an unexpected job",
    "a match fires again": "a job fires twice for the same scheduled time",
    "another number of times": "the wrong number of times",
    "for another slot, or otherwise": "for the wrong time or with the wrong result",
}
_ANY_PHRASE: Final = re.compile("|".join(map(re.escape, sorted(_PHRASES, key=len, reverse=True))))


def violation(key: str, detail: str, **values: Any) -> Violation:
    """Return a violation with this crash key and its readable message.

    `values` may hold the arguments `expected`, `actual` and `owed` of `Violation`.

    >>> print(violation("next: the hour is not asked for, of a rule last", "0 0 L * *"))
    next: the hour of the result does not match the expression, with the day rule last: 0 0 L * *
    """
    message = _ANY_PHRASE.sub(lambda found: _PHRASES[found[0]], key)
    return Violation(message, detail, key=key, **values)
