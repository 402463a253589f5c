"""The `fuzz` command and the code that runs jobs: engines, workers, supervisor and replay."""

import sys

if sys.platform != "linux":  # clearer than a traceback from the first import of `fcntl`
    sys.stderr.write("fuzzfarm runs only on Linux: use WSL on Windows, or a container elsewhere\n")
    raise SystemExit(3)
