"""Runs a worker without periodic resource measurements, whose timing would depend on the clock.

`python -m fuzzfarm.reports.bench.unmeasured MODULE SPEC` runs MODULE with the spec file.
"""

from __future__ import annotations

import runpy
import sys

from fuzzfarm.targets.toolkit import resource

if __name__ == "__main__":
    resource.every = 2**62
    del sys.argv[0]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
