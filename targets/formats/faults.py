"""The bugs that can be injected into the CBOR reference, with the checks that must find them."""

from __future__ import annotations

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS = {
    "cbor-break-anywhere": Fault("a break code also ends a definite array", ("agree",)),
    "cbor-mixed-chunks": Fault("a string may mix text and byte chunks", ("agree",)),
    "cbor-lenient-text": Fault("invalid UTF-8 is replaced instead of rejected", ("agree",)),
    "cbor-half-subnormal": Fault("subnormal half floats are halved", ("roundtrip",)),
    "cbor-negative-edge": Fault("negative integers below -2^63 are off by one", ("roundtrip",)),
    "cbor-reserves-claims": Fault("memory is allocated for a claimed length", ("total",)),
    "cbor-recurses": Fault("nested arrays and tags are walked recursively", ("total",)),
    "cbor-looks-back": Fault(
        "each item is compared with all earlier items in its container", ("linear",)
    ),
    "cbor-state-after-error": Fault("a decoder keeps its state after an error", ("reuse",)),
    "cbor-loses-head": Fault("a lone initial byte at the end of a chunk is lost", ("reuse",)),
}
