"""The help texts of options that several commands share."""

from __future__ import annotations

from typing import Final

HOME: Final = "Use DIR as the state directory (default: $FUZZ_HOME, or else .fuzz)."
JOBS: Final = "Run up to N workers at a time (default: the number of cores)."
JSON_ARRAY: Final = "Print the result as a JSON array."
JSON_EVENTS: Final = "Print each event as a line of JSON, instead of the usual output."
JSON_OBJECT: Final = "Print the result as a JSON object."
JUNIT: Final = "Also write the results to FILE as JUnit XML."
PYTEST: Final = (
    "Select the Hypothesis tests that pytest collects from PATH or PATH::NAME. Options for pytest "
    "can follow in the same quoted argument. Can be repeated."
)
WITH: Final = "Also install REQUIREMENT in the subject's environment. Can be repeated."
