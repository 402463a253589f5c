"""The `FrontEnd` of Python functions and classes."""

from collections.abc import Sequence

from fuzzfarm.targets.frontends.pyfunction import METHODS, WHOLE
from fuzzfarm.targets.toolkit.doubts import HEAD
from fuzzfarm.targets.toolkit.front_ends import FrontEnd, calls_in


class Functions(FrontEnd):
    """The front end for functions and classes that have no harness."""

    generates_calls = True
    options = ("allow", "only-allow", "inverse", "same-as", "format", "root", "no-detect")
    methods_check = METHODS
    package_check = WHOLE

    def show_input(self, data: bytes, /) -> str | None:
        """Return a program as one line of Python."""
        return calls_in(self.input_source(data)) or None

    def input_source(self, data: bytes, /) -> Sequence[str]:
        """Return a program as lines of Python, of which the first has the imports."""
        if not data.startswith(HEAD):
            return ()
        from fuzzfarm.targets.frontends.pyfunction.programs import source  # few commands need it

        return source.lines_of(data)
