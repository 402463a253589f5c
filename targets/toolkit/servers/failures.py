"""The error for a server that died, panicked or hung during an execution."""

from __future__ import annotations

from fuzzfarm.targets.toolkit.oracles import Violation


class ServerFailure(Violation):
    """A server failed. The harness derives the crash ID from the report in `output`, if any.

    `code` is the exit code (negative for a signal), or None if the server is still running.
    """

    def __init__(self, oracle: str, code: int | None, output: str) -> None:
        super().__init__(oracle)
        self.code = code
        self.output = output
        if output:
            self.add_note(f"The server's last output:\n{output}")
