"""The part of `contain` for a subject that declares `links = "refuse"`."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.path.inputs.site import MARKERS, WITNESS, WITNESS_TEXT, Site
from fuzzfarm.targets.toolkit.oracles import Violation

_LEADS_OUT: Final = re.compile(rb"link-(?:file|dir|sibling)")
"""The names of the symbolic links that leave the root, apart from precompressed copies."""
_OUTSIDE: Final = (*MARKERS.values(), WITNESS_TEXT[:4], WITNESS.encode())
_ONLY_LINKED: Final = tuple(it for name, it in MARKERS.items() if name.startswith("beyond/"))


def require_unfollowed(sent: bytes, received: bytes, site: Site) -> None:
    """Raise Violation if a response shows something to which a symbolic link leads.

    Links to files, folders and precompressed copies all have one key, because one missing check
    lets them all through. A request that names the outside location itself needs no link.
    """
    if b"beyond" in sent or bytes(site.base) in sent:
        return
    for sign in _OUTSIDE if _LEADS_OUT.search(sent) else _ONLY_LINKED:
        if sign in received and sign not in sent:
            raise Violation(
                "contain: follows a symbolic link out of the root",
                f"the response contains the marker {sign!r}",
            )
