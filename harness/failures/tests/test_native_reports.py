"""The output of a dead process is read as a failure."""

from __future__ import annotations

import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.native_reports import failure_from_output

# GCC 12 wrote this report for a program whose function `copy_row` overflows a buffer.
REPORT = (pathlib.Path(__file__).parent / "data" / "address-sanitizer.txt").read_text("utf-8")
COLOURED = "".join(f"\x1b[1m\x1b[31m{line}\x1b[0m\r\n" for line in REPORT.splitlines())
LOGGED = "".join(f"12:00:01 worker | {line}\n" for line in REPORT.splitlines())


@pytest.mark.parametrize(
    "output",
    [REPORT, f"INFO: Seed: 1\n#2 INITED cov: 3\n{REPORT}MS: 1 ChangeByte-\n", COLOURED, LOGGED],
    ids=["alone", "among other output", "coloured", "with log prefixes"],
)
def test_a_sanitizer_report_is_named_by_the_faulty_function(output: str) -> None:
    failure = failure_from_output(output)
    assert failure is not None
    assert [(frame.function, frame.line) for frame in failure.frames] == [("copy_row", 4)]
    assert fingerprint(failure, ()) == (
        "v2|death|AddressSanitizer heap-buffer-overflow|native rows.copy_row"
    )


def test_the_output_of_a_python_process_that_aborted_is_read() -> None:
    program = (
        "import os, resource\n"
        "resource.setrlimit(resource.RLIMIT_CORE, (0, 0))\n"
        "def parse(): os.abort()\n"
        "parse()"
    )
    command = [sys.executable, "-X", "faulthandler", "-c", program]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    failure = failure_from_output(ended.stderr)
    assert failure is not None
    assert (failure.kind, failure.type) == ("death", "SIGABRT")
    assert failure.frames[-1].function == "parse"


@pytest.mark.parametrize("output", ["", "Done 1000 runs in 1 second(s)\n", "ValueError: no\n"])
def test_output_without_a_report_is_no_failure(output: str) -> None:
    assert failure_from_output(output) is None
