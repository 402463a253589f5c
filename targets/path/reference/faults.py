"""The bugs that can be injected into the reference resolver."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS: Final = {
    "dots-pass": Fault("dot segments are accepted and may leave the root"),
    "decodes-twice": Fault("escapes are decoded twice"),
    "slashes-decode": Fault("encoded slashes become separators"),
    "overlong": Fault("overlong UTF-8 is decoded to dots and slashes"),
    "contains-by-prefix": Fault("a sibling with the root's name as prefix counts as inside"),
    "links-pass": Fault("symbolic links may leave the root"),
    "blocks-the-spelling": Fault("blocked names are matched unnormalized"),
    "hides-the-spelling": Fault("hidden names are missed through links"),
    "nul-fails": Fault("a NUL byte raises an exception"),
    "script-by-lower-case": Fault("only a lower-case .php marks a script"),
    "index-of-a-file": Fault("a file is served with a trailing slash"),
}
