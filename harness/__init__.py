"""The `fuzz` command and the code that runs jobs: engines, workers, supervisor and replay."""

import sys

if sys.platform != "linux":  # clearer than a traceback from the first import of `fcntl`
    sys.stderr.write("fuzzfarm runs on Linux: on Windows use WSL, elsewhere a container\n")
    raise SystemExit(3)
