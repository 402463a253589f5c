"""The `FrontEnd` of Python functions and classes."""

from fuzzfarm.targets.frontends.pyfunction import METHODS, WHOLE
from fuzzfarm.targets.toolkit.doubts import HEAD
from fuzzfarm.targets.toolkit.front_ends import FrontEnd


class Functions(FrontEnd):
    """The front end for functions and classes that have no harness."""

    generates_calls = True
    options = ("allow", "only-allow", "inverse", "same-as", "format", "root", "no-detect")
    methods_check = METHODS
    package_check = WHOLE

    def show_input(self, data: bytes, /) -> str | None:
        """Return a program as one line of Python."""
        if not data.startswith(HEAD):
            return None
        from fuzzfarm.targets.frontends.pyfunction.programs import source  # few commands need it

        return "; ".join(source.lines_of(data)[1:]) or None
