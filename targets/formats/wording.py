"""The wording of violations whose crash keys are assembled from several phrases.

The phrases come from the strict readers, the HTTP/1 rules and the checks.
Crash IDs are made from those phrases, so they must never change. This table words them for readers.
"""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.phrases import replace_phrases

PHRASES: Final = {
    "accepts what": "accepts an input that",
    "refuses what": "rejects an input that",
    "refuses what it wrote": "cannot decode its own output",
    "takes what the RFC refuses": "accepts a message that the RFC forbids",
    "refuses what the RFC takes": "rejects a message that the RFC allows",
    "refuses": "rejects",
    "reads another value than": "returns a different value than",
    "reads another": "parses a different",
    "gives another": "returns a different",
    "after an input was refused": "after it rejected an earlier input",
    "after an input was read": "after it decoded an earlier input",
    "in chunks": "when the input arrives in chunks",
    "does not give back what it wrote": "decodes its own output to a different value",
    "writes other bytes the second time": "encodes the decoded value to different bytes",
    "read before": "decoded value",
    "made": "generated value",
    "waits for more than the message has": "waits for more data after a complete message",
    "it ends early": "the input is truncated",
    "more behind the value": "extra data after the value",
    "no colon behind a name": "missing colon after a name",
    "no comma and no end behind a value": "missing comma or closing bracket after a value",
    "no value where one must be": "missing value",
    "no name where one must be": "missing name",
    "a string without end": "unterminated string",
    "a primitive without length": "a primitive element with indefinite length",
    "an element longer than what holds it": "an element longer than its container",
    "a text that is not UTF-8": "a string that is not UTF-8",
    "a text is not UTF-8": "a string is not UTF-8",
    "a blank": "whitespace",
    "a blank before": "leading whitespace",
    "a blank behind": "trailing whitespace",
    "blank before the colon": "whitespace before the colon",
    "blank before the first field": "whitespace before the first field",
    "that is no token": "that is not a token",
    "chunk data without CRLF behind": "chunk data not followed by CRLF",
    "Transfer-Encoding beside Content-Length": "both Transfer-Encoding and Content-Length",
    "coding beside chunked": "a coding in addition to chunked",
    "Content-Length repeated alike": "Content-Length repeated with the same value",
    "odd framing where there is no body": "invalid framing fields in a response without a body",
}
"""Maps a phrase of a crash key to the words that a report shows."""


def reworded(key: str, detail: str = "", **values: Any) -> Violation:
    """Return a violation with this crash key. `values` may hold `expected` and `actual`."""
    return Violation(replace_phrases(key, PHRASES), detail, key=key, **values)
