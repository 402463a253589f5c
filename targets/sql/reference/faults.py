"""The bugs that can be injected into the reference normalizer."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS: Final = {
    "lists-reread": Fault("each list after IN rescans all earlier output", ("linear",)),
    "open-comment-rescans": Fault("each unclosed comment rescans the text", ("linear",)),
    "open-comment-leaks": Fault("an unclosed comment leaks its last character", ("literals",)),
    "list-marker-grows": Fault("a folded list gets an ellipsis that lengthens it", ("bounds",)),
    "tight-list-stays": Fault("a list without spaces is not folded", ("literals",)),
    "quoted-names-vanish": Fault("quoted names are dropped from the digest", ("total",)),
    "nesting-recurses": Fault("parentheses are matched recursively", ("total", "linear")),
    "escape-ends-text": Fault("an escaped quote ends a string", ("literals",)),
    "exponent-leaks": Fault("the sign of an exponent leaks into the digest", ("literals",)),
    "hexadecimal-leaks": Fault("hexadecimal digits leak into the digest", ("literals",)),
}
