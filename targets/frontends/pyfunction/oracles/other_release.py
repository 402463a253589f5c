"""Calls a function of another release, in a child process with that release's environment.

Two releases of one package cannot share a process. The child inherits the worker's sandbox, and
ends when the worker closes its pipe.
"""

from __future__ import annotations

import marshal
import os
import pickle
import select
import subprocess
import sys
from collections.abc import Sequence
from typing import IO, Any, Final

from fuzzfarm.targets.frontends.pyfunction import names
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.oracles.agreement import Answer, Counterpart
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import shown

ANSWER_S: Final = 4.0
"""The wall-clock seconds after which the child is taken to hang."""
START_S: Final = 60.0
_NO_ANSWER: Final = Answer(failure="inputs not compared, because the other release gave no answer")


class OtherRelease:
    """The worker's end of the connection."""

    def __init__(self, name: Name, settings: FunctionSettings) -> None:
        """Check that the function can be loaded. Raise FarmError if it cannot."""
        self._name = name
        self._command = [settings.other_python, "-I", "-m", __name__, name.unpinned]
        self._child: subprocess.Popen[bytes] | None = None
        self._start()
        self._stop()  # each fork of this process needs a child of its own

    def answer(self, given: Sequence[Any]) -> Answer:
        """Return what the other release makes of the values."""
        try:
            request = pickle.dumps(given)
        except Exception:  # an object can fail to be pickled in any way
            return Answer(failure="inputs not compared, because they cannot be pickled")
        child = self._child or self._start()
        reply = None
        try:
            assert child.stdin is not None, "it is a pipe"
            _send(child.stdin, request)
            reply = self._reply(child, ANSWER_S)
        except BrokenPipeError:
            pass  # the child has died, which is no bug of the function under test
        finally:
            if reply is None:  # a late reply would be taken for that to the next request
                self._stop()
        return _NO_ANSWER if reply is None else Answer(*reply)

    def _start(self) -> subprocess.Popen[bytes]:
        pipe = subprocess.PIPE
        child = self._child = subprocess.Popen(self._command, stdin=pipe, stdout=pipe)
        if self._reply(child, START_S) is None:
            self._stop()
            raise FarmError(f"--same-as {self._name}: its process did not start: see the job's log")
        return child

    def _reply(self, child: subprocess.Popen[bytes], limit_s: float) -> Any:
        assert child.stdout is not None, "it is a pipe"
        is_ready = select.select([child.stdout], [], [], limit_s)[0]
        data = _receive(child.stdout) if is_ready else b""
        reply = marshal.loads(data) if data else None
        if isinstance(reply, str):
            self._stop()
            raise FarmError(f"--same-as {self._name}: {reply}")
        return reply

    def _stop(self) -> None:
        child, self._child = self._child, None
        if child is not None:
            child.kill()
            child.communicate()


def _send(pipe: IO[bytes], data: bytes) -> None:
    pipe.write(len(data).to_bytes(8) + data)
    pipe.flush()


def _receive(pipe: IO[bytes]) -> bytes:
    """Return the next message, or no bytes if the pipe was closed."""
    size = int.from_bytes(pipe.read(8))
    data = pipe.read(size)
    return data if len(data) == size else b""


def serve(name: Name, requests: IO[bytes], replies: IO[bytes]) -> None:
    """Answer requests until their pipe is closed. A reply that is a string is a user's mistake."""
    try:
        counterpart = Counterpart(name, FunctionSettings())
        _send(replies, marshal.dumps(()))
        while request := _receive(requests):
            answer = counterpart.answer(pickle.loads(request))
            plain = answer._replace(value=values.snapshot(answer.value), text=shown(answer.value))
            _send(replies, marshal.dumps(tuple(plain)))
    except FarmError as error:
        _send(replies, marshal.dumps(str(error)))


def main() -> None:
    """Serve on copies of stdin and stdout, which the function can neither read nor print to."""
    with os.fdopen(os.dup(0), "rb") as requests, os.fdopen(os.dup(1), "wb") as replies:
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(2, 1)
        serve(names.required(sys.argv[1]), requests, replies)


if __name__ == "__main__":
    main()
