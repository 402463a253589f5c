"""Loads the farm's code into a Python server, before its own code runs.

The server may run on any version of Python, and may have a module of this name itself.
"""

import os
import sys


def _start() -> None:
    here = __file__.rpartition("/")[0]
    sys.path[:] = [folder for folder in sys.path if folder != here]
    for variable, name in (("FUZZ_SERVER_COPIES", "copies"), ("FUZZ_SERVER_PROBE", "probe")):
        if sys.version_info[:2] >= (3, 11) and variable in os.environ:
            root = here.rpartition("/fuzzfarm/")[0]
            sys.path.insert(0, root)
            try:
                # The name is a string, because this file belongs to no layer of the package.
                module = __import__(
                    f"fuzzfarm.harness.workers.in_server.{name}", fromlist=["start"]
                )
            finally:
                sys.path.remove(root)
            module.start()
    ours = sys.modules.pop(__name__)
    try:
        __import__(__name__)
    except ModuleNotFoundError:
        sys.modules[__name__] = ours


_start()
