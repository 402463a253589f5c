"""Loads a check whose inputs are programs, or the test cases that earlier versions stored."""

from __future__ import annotations

import dataclasses
import functools
import random
from typing import Any, cast

from fuzzfarm.harness.engines.programs import failed_imports, stored_signatures
from fuzzfarm.harness.workers import confinement, stored_values
from fuzzfarm.harness.workers.instrumentation import variants
from fuzzfarm.harness.workers.loading import Loaded, LoadRequest
from fuzzfarm.targets.frontends.pyfunction.programs import texts
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.toolkit.doubts import HEAD
from fuzzfarm.targets.toolkit.kinds import Programs
from fuzzfarm.targets.toolkit.references import load


def load_programs(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Add the check. Raise FarmError if the code under test cannot be imported."""
    check = cast("Programs", loaded.check)
    with variants.importing():
        calls = load(check.check, request.where)(loaded.adapter)

    @functools.cache
    def former() -> Loaded:
        # Hypothesis is slow to import.
        from fuzzfarm.harness.engines.choices.loaders import load_test

        older = dataclasses.replace(loaded, check=check.former or check, detectors=None)
        return load_test(older, request)

    @functools.cache
    def isolate() -> None:
        confinement.forbid_programs()  # an import may start one, as `ctypes.util` does

    def run(data: bytes, subject: Any) -> None:
        isolate()
        if data.startswith(HEAD) or check.former is None:
            if stored_values.is_exchanging():
                data = stored_signatures.adapted(data, calls)
            calls.check(data)
        else:
            former().run(data, subject)

    return dataclasses.replace(
        loaded,
        run=run,
        values_of=texts.values_of,
        has_words=_has_words,
        failed_imports=functools.partial(failed_imports.problems_of, calls),
        inspect_all=functools.partial(_inspect_all, calls),
    )


def _inspect_all(calls: Calls) -> dict[str, str]:
    # Replays load this module too, and need none of the search.
    from fuzzfarm.harness.engines.programs.model import mixins
    from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge
    from fuzzfarm.harness.engines.programs.search.mutations import Mutations
    from fuzzfarm.harness.engines.programs.search.scalars import Scalars

    rng = random.Random(0)
    knowledge = Knowledge(calls, rng)
    mixins.leave_out(knowledge, ())
    mutations = Mutations(knowledge, Scalars(rng, knowledge.texts), rng)
    for known in knowledge.targets:
        mutations.new_call(known)
    return calls.api.uninspectable


def _has_words(data: bytes) -> bool:
    return not data.startswith(HEAD)  # a program is JSON
