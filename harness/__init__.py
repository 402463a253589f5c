"""The `fuzz` command and the code that runs jobs: engines, workers, supervisor and replay."""

import sys

from fuzzfarm.targets.support import old_names

if sys.platform == "win32":  # clearer than a traceback from the first import of `fcntl`
    sys.stderr.write("fuzzfarm does not run on Windows itself: install it inside WSL\n")
    raise SystemExit(3)

old_names.serve_moved()
