"""The `fuzz` command and the code that runs jobs: engines, workers, supervisor and replay."""

import sys

if sys.platform == "win32":  # clearer than a traceback from the first import of `fcntl`
    sys.stderr.write("fuzzfarm does not run on Windows itself: install it inside WSL\n")
    raise SystemExit(3)
