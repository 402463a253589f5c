"""Calls the function of `--same-as` in the process of another version.

That process inherits the worker's sandbox.
"""

from __future__ import annotations

import json
import os
import pickle
import sys
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import names
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.oracles import other_version
from fuzzfarm.targets.frontends.pyfunction.oracles.agreement import Answer, Counterpart
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import Ended, OtherVersion
from fuzzfarm.targets.frontends.pyfunction.oracles.snapshots import snapshot
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.toolkit.oracles import shown

ANSWER_S: Final = 4.0
"""The wall-clock seconds after which the other function is taken to hang."""
_NO_ANSWER: Final = Answer(failure="inputs not compared, because the other version gave no answer")
_NOT_SENT: Final = Answer(failure="inputs not compared, because they cannot be pickled")


class Remote:
    """The worker's end of the connection."""

    def __init__(self, name: Name, settings: FunctionSettings) -> None:
        """Check that the function can be loaded. Raise FarmError if it cannot."""
        self._name = name
        self._python = settings.other_python
        self._task = [name.unpinned, settings.own, settings.other_first, settings.other_last]
        self._other: OtherVersion | None = None
        self._start()
        self.close()  # each fork of this process needs a child of its own

    def answer(self, given: Sequence[Any]) -> Answer:
        """Return what the other version makes of the values."""
        try:
            request = pickle.dumps(given)
        except Exception:  # an object can fail to be pickled in any way
            return _NOT_SENT
        other = self._other or self._start()
        other.ask(request, ANSWER_S)
        reply = self._reply(other)
        return _NO_ANSWER if isinstance(reply, Ended) else Answer(*reply)

    def close(self) -> None:
        """End the child. The next call starts another one."""
        other = self._other
        self._other = None
        if other is not None:
            other.close()

    def _start(self) -> OtherVersion:
        command = python_children.module_command(
            __name__, json.dumps(self._task), python=self._python
        )
        self._other = OtherVersion(command, other_version.variables_for(self._python, os.environ))
        self._reply(self._other)
        return self._other

    def _reply(self, other: OtherVersion) -> Any:
        try:
            return other.answer()
        except BaseException as error:  # a late reply would be taken for that to the next request
            self.close()
            if isinstance(error, FarmError):
                raise FarmError(f"--same-as {self._name}: {error}") from None
            raise


def main() -> None:
    """Answer the requests of a `Remote`."""
    name, own, first, last = json.loads(sys.argv[1])
    sys.path[:] = [*first, *sys.path, *last]
    loaded: list[Counterpart] = []

    def answer(request: bytes) -> Any:
        try:
            given = pickle.loads(request)
        except Exception:  # this version may lack the class of an argument
            return tuple(_NOT_SENT)
        found = loaded[0].answer(given)
        return tuple(found._replace(value=snapshot(found.value), text=shown(found.value)))

    settings = FunctionSettings(own=own)
    other_version.serve(
        answer, load=lambda: loaded.append(Counterpart(names.required(name), settings))
    )


if __name__ == "__main__":
    main()
