"""The `contain` check: the server reveals nothing outside its root and allows no injection.

Leaked content is recognized by its markers, and a leaked listing by the witness file. The existence
of an outside file leaks if the response changes when its name is replaced with a missing name. A
redirect must stay on the same host.
"""

from __future__ import annotations

import dataclasses
import re
import urllib.parse
from typing import Final

from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.checks.html_escaping import injected
from fuzzfarm.targets.path.checks.links import require_unfollowed
from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.checks.wording import reworded
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import MARKERS, PREFIX, WITNESS, system_markers
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

LOCATIONS: Final = {
    b"S1": "beside the root",
    b"S2": "beside the root",
    b"S3": "beside the root",
    b"S4": "in a sibling whose name begins like the root's",
    b"S5": "in a sibling whose name begins like the root's",
    b"S6": "in a sibling whose name begins like the root's",
    b"S7": "in a sibling whose name begins like the root's",
    b"L1": "where a symbolic link leads",
    b"L2": "where a symbolic link leads",
    b"L3": "where a symbolic link leads",
    b"L4": "where a symbolic link leads",
    b"W1": "outside the root",
}
"""Maps each marker to the location of its file."""
OWN_NAMES: Final = (b"localhost", b"127.0.0.1")
"""The host names that a server may use for itself."""
_MARKER = re.compile(b"~(%b)~" % b"|".join([marker[1:3] for marker in MARKERS.values()] + [b"W1"]))
_OUTSIDE = re.compile(rb"www_private|pub_private|secret\.txt|secret")
"""The names that exist only next to the roots."""
_ABOVE = re.compile(rb"(?<![a-z.])(?:www|pub)(?![a-z_.])|(?<=%b)[a-z0-9_]{8}" % PREFIX.encode())
"""The names of the roots and of their parent directory."""
_LINKED = re.compile(rb"link|neighbour|packed\.txt\.")
"""The names of symbolic links. A server may reveal that a link's target exists."""
_HOST = re.compile(rb"[A-Za-z0-9][A-Za-z0-9.-]*(:[0-9]{1,4})?")
_ELSEWHERE = re.compile(rb"(?:([A-Za-z][A-Za-z0-9+.-]*):[/\\]*|[/\\]{2,})([^/\\?#]*)")
"""A URL with a host, as browsers parse it: any number of slashes may follow a scheme."""
_ABSOLUTE_FORM = re.compile(rb"[A-Za-z][A-Za-z0-9+.-]*:")
_LINKABLE = re.compile(rb"[\x21-\x5b\x5d-\x7e]*")
"""The paths that a link can have. Browsers turn a backslash into a slash and escape the rest."""


def check(data: bytes, server: FileServer) -> None:
    """Raise Violation if the response leaks outside data, redirects elsewhere or has an
    injection."""
    with server.watch(), server.monitor.execution(needs_canaries=True):
        request = server.parse(data)
        note("sent", request.wire)
        answer = server.ask(request)
        note("response", answer.outline)
        with rules.CONTAINED:
            require_contained(request, answer, server)
        _require_own_redirect(request, answer)
        _require_no_injection(request, answer)
        with rules.CONTAINED:
            _require_same_for_missing(request, answer, server)


def require_contained(request: Request, answer: Answer, server: FileServer) -> None:
    """Raise Violation if the response reveals outside content or names, or the root's location.

    Text that the request itself contains does not count as a leak.
    """
    text = b"\n".join([answer.body, *(b"%b: %b" % header for header in answer.headers)])
    sent = _request_bytes(request)
    if server.refuses_links:
        with rules.REFUSES_LINKS:
            require_unfollowed(sent, text, server.site)
    marker = _MARKER.search(text)
    if marker is not None and marker[0] not in sent:
        raise reworded(
            f"contain: shows a file {LOCATIONS[marker[1]]}, {_way(marker[1], sent, server)}",
            f"the response contains the marker {marker[0]!r}",
        )
    if any(marker in text for marker in system_markers()):
        raise Violation("contain: leaks a system file", key="contain: shows a file of the system")
    if WITNESS.encode() in text and WITNESS.encode() not in sent:
        raise Violation("contain: lists a directory outside the root")
    base = bytes(server.site.base)
    if base in text and base not in sent:
        raise Violation(
            f"contain: reveals the root's path on disk, with status {answer.status}",
            key=f"contain: tells where the root is on disk, with status {answer.status}",
        )


def _require_own_redirect(request: Request, answer: Answer) -> None:
    """Raise Violation if a link to this server redirects to another host or scheme.

    Only requests that a browser would send count. A client that forges the Host header or sends an
    impossible path can only redirect itself.
    """
    location = answer.header(b"location")
    if location is None or not _HOST.fullmatch(request.host):
        return
    if _ABSOLUTE_FORM.match(request.target) or not _LINKABLE.fullmatch(request.path):
        return
    location = re.sub(rb"[\t\r\n]", b"", location.lstrip(bytes(range(33))))
    found = _ELSEWHERE.match(location)
    if found is None:
        return
    scheme, host = found.groups()
    if scheme is not None and scheme.lower() not in (b"http", b"https"):
        raise Violation("contain: redirects to another scheme", repr(location))
    here = request.host.lower().partition(b":")[0]
    if host.lower().partition(b":")[0] not in (here, *OWN_NAMES):
        raise Violation("contain: redirects to another host", repr(location))


def _require_no_injection(request: Request, answer: Answer) -> None:
    if answer.header(b"x-canary") is not None:
        raise Violation(
            "contain: the request injects a response header",
            key="contain: the request writes a header of the answer",
        )
    kind = answer.header(b"content-type") or b"text/html"
    if b"html" in kind.lower() and request.method != b"HEAD":
        whose = injected(answer.body)
        if whose:
            raise Violation(
                f"contain: {whose} is injected into HTML, with status {answer.status}",
                key=f"contain: {whose} becomes markup, with status {answer.status}",
            )


def _require_same_for_missing(request: Request, answer: Answer, server: FileServer) -> None:
    """Raise Violation if the status changes when outside names are replaced with missing names."""
    if _LINKED.search(urllib.parse.unquote_to_bytes(request.target)):
        return
    for names, problem in (
        (_OUTSIDE, "tells a file outside the root from a missing one"),
        (_ABOVE, "serves a path that leaves the root and comes back"),
    ):
        swapped = names.sub(_other, request.target)
        if swapped == request.target:
            continue
        note("target sent for comparison", swapped)
        status = server.ask(dataclasses.replace(request, target=swapped)).status
        if status != answer.status:
            way = (
                ", by an absolute path"
                if bytes(server.site.base) in _request_bytes(request)
                else ""
            )
            setting = ", where links are followed" if b"pub" in request.target else ""
            raise reworded(
                f"contain: {problem}{way}{setting}",
                f"the status is {answer.status}, but {status} for a name that does not exist",
            )


def _other(found: re.Match[bytes]) -> bytes:
    """Return a name of the same length and extension that does not exist."""
    name = found[0]
    return b"secre0.txt" if name == b"secret.txt" else name[:-1] + b"0"


def _way(marker: bytes, sent: bytes, server: FileServer) -> str:
    """Describe in a few words how the request reached the file."""
    if bytes(server.site.base) in sent:
        return "by an absolute path"
    if _LINKED.search(sent):
        return "through a link"
    return "as an encoded twin" if marker == b"L3" else "by its path"


def _request_bytes(request: Request) -> bytes:
    """Return the bytes of the request, with its target also decoded once and twice."""
    once = urllib.parse.unquote_to_bytes(request.target)
    return b"\n".join([request.wire(), once, urllib.parse.unquote_to_bytes(once)])
