"""Gives a Python server private copies of its logs and databases, before its own code runs.

The server may run on any version of Python, and may have a module of this name itself.
"""

import os
import sys


def _start() -> None:
    here = __file__.rpartition("/")[0]
    sys.path[:] = [folder for folder in sys.path if folder != here]
    is_supported = sys.version_info[:2] >= (3, 11)
    if is_supported and "FUZZ_SERVER_COPIES" in os.environ:
        sys.path.insert(0, here.rpartition("/fuzzfarm/")[0])
        try:
            # The name is a string, because this file belongs to no layer of the package.
            __import__("fuzzfarm.harness.workers.server_copies", fromlist=["start"]).start()
        finally:
            del sys.path[0]
    ours = sys.modules.pop(__name__)
    try:
        __import__(__name__)
    except ModuleNotFoundError:
        sys.modules[__name__] = ours


_start()
