"""The `FrontEnd` of Python functions and classes."""

from fuzzfarm.targets.frontends.pyfunction import METHODS
from fuzzfarm.targets.toolkit.front_ends import FrontEnd


class Functions(FrontEnd):
    """The front end for functions and classes that have no harness."""

    generates_calls = True
    options = ("allow", "only-allow", "inverse", "same-as", "format", "root", "no-detect")
    methods_check = METHODS
