"""Makes all projects share Hypothesis's Unicode tables, which take seconds to build.

Hypothesis keeps them next to the example database, which a suite shares with plain pytest. Every
new checkout would build them again.
"""

from __future__ import annotations

import functools

from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.targets.support.libraries.hypothesis_internals import process


@functools.cache
def share() -> None:
    """Keep the tables in the user's cache. Do nothing if Hypothesis's internals have changed."""
    if cache := code_cache.portable_folder():
        process.store_unicode_tables_in(cache / code_cache.HYPOTHESIS)
