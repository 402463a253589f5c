"""A worker whose check measures no resources: it would do so by the clock, now and then.

`python -m fuzzfarm.reports.bench.unmeasured MODULE SPEC` runs a module that takes a spec.
"""

from __future__ import annotations

import runpy
import sys

from fuzzfarm.targets.toolkit import resource

if __name__ == "__main__":
    resource.every = 2**62
    del sys.argv[0]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
