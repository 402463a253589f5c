"""The wording of violations whose crash keys are assembled from several phrases.

The phrases come from the token kinds of `scan` and from the operations of the subjects.
Crash IDs are made from those phrases, so they must never change. This table words them for readers.
"""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.phrases import replace_phrases

PHRASES: Final = {
    "refuses": "rejects",
    "is refused": "is rejected",
    "refuses what is written": "cannot parse the generated SQL",
    "the query is refused": "the query is rejected",
    "refuses an extraction that it wrote": "cannot parse its own JSON extraction",
    "documented SQL is refused only where a comment stands": (
        "a comment makes documented SQL fail to parse"
    ),
    "what is written can be read only without its comments": "comments break the generated SQL",
    "becomes is refused": "is turned into cannot be parsed",
    "is written in two ways": "keeps changing in repeated round trips",
    "makes what SQLite cannot run": "generates SQL that SQLite cannot run",
    "gives other rows": "gives different rows",
    "a text": "a string",
    "a double-quoted text": "a double-quoted string",
    "a prefixed text": "a prefixed string",
    "a dollar-quoted text": "a dollar-quoted string",
    "a operator": "an operator",
    "another text": "replacing a string",
    "another double-quoted text": "replacing a double-quoted string",
    "another prefixed text": "replacing a prefixed string",
    "another dollar-quoted text": "replacing a dollar-quoted string",
    "another blank": "replacing whitespace",
    "another number of": "a different number of",
    "is glued to": "is merged with",
    "is cut": "is split",
    "is another": "changes",
    "a comment stays": "a comment is not stripped",
    "with another blanks": "with different whitespace",
    "with another comment": "with an added comment",
    "with another line comment": "with an added line comment",
    "with another lower case": "with lower-case keywords",
    "with another upper case": "with upper-case keywords",
    "with another semicolon": "with an added semicolon",
    "is another renamed": "does not follow a renaming",
    "is arranged otherwise": "has the right names in the wrong structure",
    "a refusal comes only once": "a rejected statement raises its error only once",
    "depends on what was asked before": "depends on which attribute was read before",
    "is made of": "group is formed for",
    "between other blanks": "with whitespace other than one space",
}
"""Maps a phrase of a crash key to the words that a report shows."""


def reworded(key: str, detail: str = "", *, check: str = "", **values: Any) -> Violation:
    """Return a violation with this crash key. `values` has its other keyword arguments."""
    summary = replace_phrases(key, PHRASES)
    whole = f"{check}: {key}" if check else key
    return Violation(summary, detail, key=whole, check=check, **values)
