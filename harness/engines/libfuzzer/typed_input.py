"""Shows the value that a Rust target's `Arbitrary` type makes of a failing input."""

from __future__ import annotations

import dataclasses
import pathlib
import textwrap
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.runner import BinaryRunner
from fuzzfarm.harness.failures.failure import Failure

VARIABLE: Final = "RUST_LIBFUZZER_DEBUG_PATH"
"""With this variable, libfuzzer-sys writes the input's `Debug` form to a file and runs nothing."""
_LIMIT_S: Final = 2.0
_MOST_BYTES: Final = 4000


def added_to(
    failure: Failure, data: bytes, binary: Binary, runner: BinaryRunner, folder: pathlib.Path
) -> Failure:
    """Return the failure with the typed input after its report, if the target has one."""
    if not binary.elf.mentions(VARIABLE.encode()):
        return failure
    path, usual = folder / "typed-input", binary.variables
    path.unlink(missing_ok=True)
    binary.variables = {**usual, VARIABLE: str(path)}
    try:
        runner.run(data, _LIMIT_S, leaks=False)
        with path.open("rb") as file:
            value = file.read(_MOST_BYTES).decode(errors="replace").strip()
            rest = " …" if file.read(1) else ""
    except OSError:  # making the value is what fails
        return failure
    finally:
        binary.variables = usual
    # A target that takes bytes prints them as a list, which adds nothing to the hex dump.
    if not value or str(list(data[:_MOST_BYTES])).startswith(value):
        return failure
    shown = textwrap.indent(value + rest, "    ")
    return dataclasses.replace(failure, text=f"{failure.text.rstrip()}\n\ntyped input:\n{shown}\n")
