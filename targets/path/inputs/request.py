"""The input format, which is a simplified HTTP request.

```
GET /static/..%2fsecret.txt?x=1
Range: bytes=0-4
```

The first line has the method (GET by default) and the request target, exactly as the server
receives it. Each further line is a header. In the target, `{base}` stands for the directory that
contains the roots, and `{base%}` for that directory with encoded slashes. In a header, `{etag}`
stands for the entity tag that the server returns for the target.
"""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.path.inputs.site import PREFIX, Site

HOST: Final = b"localhost"
MAX_HEADERS: Final = 16
FRAMING: Final = frozenset(
    {b"connection", b"content-length", b"expect", b"keep-alive", b"te", b"trailer"}
    | {b"transfer-encoding", b"upgrade", b"http2-settings"}
)
"""The headers that control message framing. They are dropped, as another target tests them."""
BASE: Final = b"{base}"
BASE_ENCODED: Final = b"{base%}"
ETAG: Final = b"{etag}"

_SITE_NAME = PREFIX.encode()
_OTHER_SITE = re.compile(rb"(?:/\w[\w.-]*){1,16}?/%s\w+" % _SITE_NAME)
_METHOD = re.compile(rb"([A-Z]{1,16}) ")
_NAME = re.compile(rb"[!#$%&'*+.^_`|~0-9A-Za-z-]{1,64}")


@dataclasses.dataclass(frozen=True, slots=True)
class Request:
    """An HTTP request. `target` is the text between the method and the version on the wire."""

    method: bytes
    target: bytes
    headers: tuple[tuple[bytes, bytes], ...] = ()

    @property
    def host(self) -> bytes:
        """The value of the Host header, or `localhost` if the input has none."""
        host = self.header(b"host")
        return HOST if host is None else host

    @property
    def path(self) -> bytes:
        """The request target without its query."""
        return self.target.partition(b"?")[0]

    @property
    def query(self) -> bytes:
        """The part of the target after the first `?`."""
        return self.target.partition(b"?")[2]

    def header(self, name: bytes) -> bytes | None:
        """Return the first value of the header `name`, which must be in lower case, or None."""
        return next((value for key, value in self.headers if key.lower() == name), None)

    def all_headers(self) -> tuple[tuple[bytes, bytes], ...]:
        """Return the headers to send, which always include Host and `Connection: close`."""
        host = () if self.header(b"host") is not None else ((b"Host", HOST),)
        return (*host, *self.headers, (b"Connection", b"close"))

    def wire(self) -> bytes:
        """Return the bytes of the HTTP/1.1 request, which has no body."""
        lines = [b"%b %b HTTP/1.1" % (self.method, self.target)]
        lines += [b"%b: %b" % header for header in self.all_headers()]
        if self.method in (b"POST", b"PUT", b"PATCH"):
            lines.append(b"Content-Length: 0")
        return b"\r\n".join(lines) + b"\r\n\r\n"


def parse(data: bytes, site: Site | None = None) -> Request:
    """Convert any bytes to a request."""
    first, *lines = data.split(b"\n")
    method = _METHOD.match(first)
    target = first[method.end() :] if method is not None else first
    if site is not None and _SITE_NAME in target:
        # Comparisons teach a worker the folder of its own site, but a replay has another one.
        target = _OTHER_SITE.sub(lambda _: BASE, target)
    if site is not None and b"secret." in target:
        site.plant_named_in(target)
    if site is not None and b"{base" in target:
        base = bytes(site.base)
        target = target.replace(BASE, base).replace(BASE_ENCODED, base.replace(b"/", b"%2f"))
    headers = []
    for line in lines[:MAX_HEADERS]:
        name, colon, value = line.partition(b":")
        if colon and _NAME.fullmatch(name) and name.lower() not in FRAMING:
            headers.append((name, value.strip(b" \t\r")))
    return Request(method[1] if method is not None else b"GET", target, tuple(headers))
