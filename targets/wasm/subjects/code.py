"""The adapter of the user's own loader, which is selected as `wasm@MODULE:NAME`."""

from __future__ import annotations

import contextlib
import functools
import io
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code, sampling
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.wasm.interface import Features
from fuzzfarm.targets.wasm.module import HEADER

SHAPES: Final = (
    "load(bytes) or load(stream), which raises an error or returns a false value to reject",
)
_SAMPLES: Final = (
    HEADER + b"\1\4\1\x60\0\0\3\2\1\0\7\x0b\1\7handler\0\0\x0a\4\1\2\0\x0b",
    HEADER,
)
"""A module that exports an empty function, and the empty module."""
_NO_MODULE: Final = b"\xff is no module"


class OwnLoader:
    """The user's function as a `ModuleLoader`."""

    has_policy = True

    def __init__(self, code: Code, wrap: Callable[[bytes], object]) -> None:
        self.declared = code.features(Features)
        self._code, self._wrap = code, wrap
        self._refusal: bool | None = None
        """The truth of the result for an invalid module, if the loader does not raise for one."""

    def learn(self) -> bool:
        """Find out how the loader answers. Return whether it takes this kind of argument."""
        results = []
        for sample in _SAMPLES:
            call = f"{self._code.name.qualname}({sample!r})"
            results.append(self._code.attempt(call, functools.partial(self._load, sample)))
        accepted = [_truth(result) for result in results if not isinstance(result, Exception)]
        with contextlib.suppress(Exception):  # an error is a rejection or a crash
            refusal = _truth(self._load(_NO_MODULE))
            if (not refusal) in accepted:
                self._refusal = refusal
        # A loader with a policy may reject both samples, but must have read them.
        return bool(accepted) or all(_is_policy(result) for result in results)

    def _load(self, data: bytes) -> object:
        result = self._code(self._wrap(data))
        return self._code.call(list, result) if isinstance(result, Iterator) else result

    def verdicts(self, data: bytes) -> Mapping[str, bool]:
        """Return whether the loader accepts the bytes."""
        try:
            result = self._load(data)
        except RejectionError as rejection:
            note("rejected with", rejection.error)
            return {"load": False}
        if self._refusal is None:
            return {"load": result is not False}
        return {"load": _truth(result) is not self._refusal}

    def proposed(self, data: bytes) -> Mapping[str, bool]:
        """Return `verdicts`, because no proposals can be switched on."""
        return self.verdicts(data)


def _truth(result: object) -> bool:
    """Return whether a result, or the flag in a pair such as `(ok, reason)`, is true."""
    if isinstance(result, tuple) and result:
        result = result[0]
    return bool(result) if result is None or type(result).__module__ == "builtins" else True


def _is_policy(result: object) -> bool:
    return isinstance(result, RejectionError) and not isinstance(result.error, TypeError)


@sampling
def adapt(settings: Mapping[str, Any]) -> OwnLoader:
    """Return the user's loader as a subject. Raise FarmError if it has another shape."""
    code = Code(settings)
    for wrap in (bytes, io.BytesIO):
        loader = OwnLoader(code, wrap)
        if loader.learn():
            return loader
    raise code.wrong_shape("wasm", SHAPES)
