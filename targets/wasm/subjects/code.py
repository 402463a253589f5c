"""Calls a loader, such as the user's own, which is selected as `wasm@MODULE:NAME`."""

from __future__ import annotations

import contextlib
import functools
import io
import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.sampling import Sampler, adapter
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.values import parts
from fuzzfarm.targets.wasm.checks.expectations import Ends
from fuzzfarm.targets.wasm.checks.rules import ENDS, count_valid_module
from fuzzfarm.targets.wasm.inputs.module import HEADER
from fuzzfarm.targets.wasm.interface import Content, Features, Trait
from fuzzfarm.targets.wasm.subjects import runtime
from fuzzfarm.targets.wasm.subjects.code_results import MOST_PARTS, content_of
from fuzzfarm.targets.wasm.subjects.runtime import OwnRuntime

STREAM_SHAPE: Final = "load(stream)"
SAMPLES: Final = (
    HEADER + b"\1\4\1\x60\0\0\3\2\1\0\7\x0b\1\7handler\0\0\x0a\4\1\2\0\x0b",
    HEADER,
)
"""A module that exports an empty function, and the empty module."""
_ITEMS_PER_BYTE: Final = 10
_NO_MODULE: Final = b"\xff is no module"


class Mark(NamedTuple):
    """The item of `_flags`, and its value, by which a result rejects a module."""

    position: int
    is_true: bool


class OwnLoader:
    """The user's function as a `ModuleLoader`."""

    def __init__(self, code: Code, wrap: Callable[[bytes], object]) -> None:
        self.declared = code.features(Features)
        self.code = code
        self.wrap = wrap
        self.refusal: Mark | None = None
        """The mark of a rejection, if the loader does not raise an error."""
        self.first_result: object = None
        self.returns_iterator = False

    def learn(self, sampler: Sampler, shape: str) -> bool:
        """Find out how the loader answers. Return whether it takes this kind of argument."""
        results = []
        for sample in SAMPLES:
            call = f"{self.code.name.qualname}({sample!r})"
            load = functools.partial(self.load, sample)
            results.append(sampler.attempt(load, shape=shape, description=call))
        self.first_result = results[0]
        accepted = [result for result in results if not isinstance(result, Exception)]
        with contextlib.suppress(Exception):  # an error is a rejection or a crash
            refused = self.load(_NO_MODULE)
            self.refusal = _mark_of_rejection(refused, accepted)
            if self.refusal is None and self.code.missing_method():
                return False  # the constructor leaves the work to a method
        # A loader with a policy may reject both samples, but must have read them.
        return bool(accepted) or all(_is_policy(result) for result in results)

    def hold_to_contract(self, sampler: Sampler) -> None:
        """Raise BrokenSampleError if the loader has begun to reject the first sample."""
        result = self.first_result
        if isinstance(result, Exception) and not isinstance(result, RejectionError):
            return  # this is a crash, which the check will find
        is_accepted = not isinstance(result, Exception) and self.is_acceptance(result)
        count_valid_module(is_accepted=is_accepted)
        # An inverted answer would otherwise pass for another way to reject.
        sampler.require(
            Trait.SMALL_MODULES,
            is_observed=is_accepted and result is not False,
            evidence=f"{SAMPLES[0]!r} gives {shown(getattr(result, 'error', result))}",
        )

    def is_acceptance(self, result: object) -> bool:
        """Return whether a result means that the loader has accepted the module."""
        if self.refusal is None:
            return result is not False
        return self.refusal not in enumerate(_flags(result))

    def load(self, data: bytes) -> object:
        """Return the result for a module, with the items of an iterator in a list."""
        attempts.record(data)
        result = self.code(self.wrap(data))
        if isinstance(result, Iterator):
            self.returns_iterator = True
            most = MOST_PARTS + _ITEMS_PER_BYTE * len(data)
            result = self.code.call(list, itertools.islice(result, most))
            with ENDS:
                if len(result) == most:
                    raise Violation(
                        "the loader yields items without end", check="load", owed=Ends(most)
                    )
        return result

    def contents(self, modules: Sequence[bytes]) -> list[Content | None]:
        """Return the result for each module, or None if there is none."""
        results = []  # they stay alive, so that no address is equal by chance
        found: list[Content | None] = []
        for data in modules:
            try:
                result = self.load(data)
                results.append(result)
                found.append(content_of(result) if self.is_acceptance(result) else None)
            except Exception:  # a crash is reported when that module is the input
                found.append(None)
        return found

    def accepts(self, data: bytes) -> bool:
        """Return whether the loader accepts the bytes."""
        try:
            result = self.load(data)
        except RejectionError as rejection:
            note("rejected with", rejection.error)
            self.code.note_rejection(data, rejection)
            return False
        is_accepted = self.is_acceptance(result)
        if not is_accepted:
            self.code.note_rejection(data)
        return is_accepted


def _flags(result: object) -> list[bool]:
    """Return the truth of a result, and then that of each field of a record like `(ok, reason)`."""
    values = [result] if isinstance(result, list) else [result, *parts(result)]
    # A module without sections may have the length 0, and is accepted all the same.
    return [type(value).__module__ != "builtins" or bool(value) for value in values]


def _mark_of_rejection(refused: object, accepted: list[object]) -> Mark | None:
    """Return the first flag in which the result for an invalid module differs from the samples'.

    A flag on which the samples disagree is the last resort, because it may describe their content.
    """
    for quantifier in (all, any):
        for mark in enumerate(_flags(refused)):
            differences = [mark not in enumerate(_flags(result)) for result in accepted]
            if differences and quantifier(differences):
                return Mark(*mark)
    return None


def _is_policy(result: object) -> bool:
    return isinstance(result, RejectionError) and not isinstance(result.error, TypeError)


@adapter("wasm")
def adapt(sampler: Sampler) -> OwnLoader | OwnRuntime:
    """Return the user's loader or runtime as a subject."""
    if runtime.is_runtime(sampler.code):
        return OwnRuntime(sampler)
    # Only the first counts, because a loader that rejects everything fits both shapes.
    loader = sampler.choose(itertools.islice(_fitting(sampler), 1), sampler.code.missing_method())
    loader.hold_to_contract(sampler)
    return loader


def _fitting(sampler: Sampler) -> Iterator[tuple[str, OwnLoader]]:
    for shape, wrap in (("load(bytes)", bytes), (STREAM_SHAPE, io.BytesIO)):
        loader = OwnLoader(sampler.code, wrap)
        if loader.learn(sampler, shape):
            yield shape, loader
