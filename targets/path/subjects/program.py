"""The operation through which a program offers its resolver."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import Remote

RESOLVE: Final = Operation(
    "resolve",
    {"root": Kind.TEXT, "url_path": Kind.TEXT},
    "Return the path of the file for a URL path such as /docs/guide.txt, as text, or null if "
    "there is none.",
)


def resolve(remote: Remote, root: str, url_path: str) -> object:
    """Return the program's file."""
    return remote(root, url_path)


INTERFACES: Final = (Interface([RESOLVE], resolve),)
