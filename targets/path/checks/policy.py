"""The `policy` check: access rules apply to the real file, however a request spells its name."""

from __future__ import annotations

import urllib.parse

from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.inputs.request import Request, parse
from fuzzfarm.targets.path.inputs.site import LINKS, ORDINARY, shown_body
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, server: FileServer) -> None:
    """Raise Violation if a file is served against a rule, or denied without one."""
    request = parse(data, server.site)
    note("sent", request.wire)
    answer = server.ask(request)
    note("response", answer.outline)
    if server.expects is not None:
        _require_exactly(answer, server.expects(request))
        return
    _require_allowed(request, answer, server)


def _require_exactly(answer: Answer, wanted: Answer | None) -> None:
    if wanted is None:
        return
    if answer.status != wanted.status:
        raise Violation(
            f"policy: the status is {answer.status}, but the rules require {wanted.status}",
            key=f"policy: {answer.status} where the rules say {wanted.status}",
            expected=wanted.status,
            actual=answer.status,
        )
    if answer.body != wanted.body:
        raise Violation(
            f"policy: the body is not the one that the rules require, with status {answer.status}",
            key=f"policy: another body than the rules say, with status {answer.status}",
            expected=wanted.body,
            actual=shown_body(answer.body),
        )
    for name, value in wanted.headers:
        if answer.header(name) != value:
            raise Violation(
                f"policy: the {name.decode()} header is not the one that the rules require",
                key=f"policy: another {name.decode()} than the rules say",
                expected=value,
                actual=answer.header(name),
            )


def _require_allowed(request: Request, answer: Answer, server: FileServer) -> None:
    """Raise Violation if a mount that allows only some names serves another file."""
    for prefix, mount in server.mounts.items():
        if mount.only is None or not request.path.startswith(prefix + b"/"):
            continue
        if _is_allowed_link(request.path, mount):
            continue
        for name, content in ORDINARY.items():
            refused = not mount.only.search(name.encode())
            if refused and answer.status == 200 and len(content) > 8 and answer.body == content:
                raise Violation("policy: serves a file whose name is not allowed", name)


def _is_allowed_link(path: bytes, mount: Mount) -> bool:
    """Return whether the path requests a symbolic link under a name that the mount allows.

    The rule applies to names in requests (CherryPy: "request.path_info will be searched for the
    given regular expression"). The owner of the root decides where an allowed name points.
    """
    once = urllib.parse.unquote_to_bytes(path)
    if mount.only is None or not mount.only.search(once):
        return False
    names = {spelled.rpartition(b"/")[2] for spelled in (once, urllib.parse.unquote_to_bytes(once))}
    return any(link.encode() in names for link in LINKS)
