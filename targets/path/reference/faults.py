"""The bugs that can be injected into the reference resolver."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

_HEADERS: Final = "a resolver receives no headers"

FAULTS: Final = {
    "dots-pass": Fault("dot segments are accepted and may leave the root"),
    "decodes-twice": Fault("escapes are decoded twice"),
    "slashes-decode": Fault("encoded slashes become separators"),
    "overlong": Fault("overlong UTF-8 is decoded to dots and slashes"),
    "contains-by-prefix": Fault("a sibling with the root's name as prefix counts as inside"),
    "links-pass": Fault("symbolic links may leave the root"),
    "blocks-the-spelling": Fault("blocked names are matched unnormalized", ("policy",)),
    "hides-the-spelling": Fault("hidden names are missed through links", ("policy",)),
    "host-anchors-the-root": Fault(
        "a forged Host header chooses the root directory", outside=_HEADERS
    ),
    "runs-the-neighbours-script": Fault(
        "scripts outside the root may run", ("policy",), outside=_HEADERS
    ),
    "nul-fails": Fault("a NUL byte raises an exception"),
    "script-by-lower-case": Fault("only a lower-case .php marks a script", ("policy",)),
    "zero-quality-accepts": Fault(
        "a coding with quality 0 counts as accepted", ("policy",), outside=_HEADERS
    ),
    "index-of-a-file": Fault("a file is served with a trailing slash", ("policy",)),
    "redirects-by-the-path": Fault(
        "directory redirects echo the request path",
        ("contain",),
        outside="a resolver sends no redirects",
    ),
}
