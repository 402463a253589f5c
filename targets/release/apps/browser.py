"""A minimal browser for one local application, with cookies, redirects and forms but no scripts."""

from __future__ import annotations

import dataclasses
import string
import time
import urllib.error
import urllib.request
from collections.abc import Mapping, Sequence
from http.client import HTTPException, HTTPMessage, IncompleteRead
from http.cookiejar import CookieJar, DefaultCookiePolicy
from typing import IO, Any, Final
from urllib.parse import quote, urlencode, urljoin, urlsplit

from fuzzfarm.targets.release.apps.html import Document
from fuzzfarm.targets.toolkit import machine_load

HOST: Final = "127.0.0.1"
HOPS: Final = 10
"""The most redirects that are followed for one page."""
MOST_BYTES: Final = 64 << 20
_NAMES: Final = (HOST, "localhost")
_REDIRECTS: Final = (301, 302, 303, 307, 308)
_HEADERS: Final = {"Accept": "text/html,*/*;q=0.8", "User-Agent": "Mozilla/5.0 (fuzzfarm)"}


class NoAnswerError(Exception):
    """A request got no complete response. The message explains why."""


class LostError(Exception):
    """The browser cannot continue from the response `shown`. The message explains why."""

    def __init__(self, shown: Answer | None, text: str) -> None:
        super().__init__(text)
        self.shown = shown


@dataclasses.dataclass(frozen=True, slots=True)
class Answer:
    """An HTTP response and the URL that it came from."""

    status: int
    headers: HTTPMessage
    body: bytes
    address: str

    @property
    def type(self) -> str:
        """The media type, such as `text/html`."""
        return self.headers.get_content_type() if "Content-Type" in self.headers else ""

    @property
    def text(self) -> str:
        """The body, decoded as text."""
        try:
            return self.body.decode(self.headers.get_content_charset("utf-8"), "replace")
        except LookupError:  # the charset is unknown
            return self.body.decode("utf-8", "replace")


@dataclasses.dataclass(frozen=True, slots=True)
class _Way:
    """A request, which is a POST of `fields`, or a GET if `fields` is None."""

    address: str
    fields: Sequence[tuple[str, str]] | None
    follow: bool
    """Whether redirects are followed."""


class _Still(urllib.request.HTTPRedirectHandler):
    """A handler that follows no redirects, so that `Browser` can keep them within the
    application."""

    def redirect_request(
        self,
        req: urllib.request.Request,
        fp: IO[bytes],
        code: int,
        msg: str,
        headers: HTTPMessage,
        newurl: str,
    ) -> None:
        """Return None, so that urllib does not follow the redirect."""


class Browser:
    """An HTTP client that keeps cookies between requests."""

    def __init__(self, port: int, limit_s: float) -> None:
        """Create a client for a local port. Each response may take `limit_s` wall-clock seconds."""
        self._port = port
        self._limit_s = limit_s
        self.baseline = machine_load.Baseline()
        # Browsers also send secure cookies to localhost without TLS.
        jar = CookieJar(DefaultCookiePolicy(secure_protocols=("http", "https")))
        self._opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(jar), _Still()
        )

    def visit(self, path: str, *, follow: bool = True) -> Answer:
        """Request a path and return the response.

        Raise NoAnswerError if none arrives, and LostError if redirects leave the application or do
        not end.
        """
        return self._ask(_Way(self._address(path), None, follow))

    def submit(self, path: str, values: Mapping[str, str], *, follow: bool = True) -> Answer:
        """Fill in and submit a form of the page, and return the response.

        The form's other fields, such as CSRF tokens, are sent too. If the page has no form, the
        fields are posted to the path. Raise the errors of `visit`, and LostError if no form has all
        the given fields.
        """
        shown = self.visit(path)
        forms = Document(shown.text).forms if shown.status == 200 else []
        if not forms:
            return self._ask(_Way(self._address(path), list(values.items()), follow))
        fitting = [form for form in forms if form.names.keys() >= values.keys()]
        if not fitting:
            there = "; ".join(", ".join(form.names) or "none" for form in forms)
            raise LostError(
                shown, f"no form has the fields {', '.join(values)}; the forms have: {there}"
            )
        form = fitting[0]
        address, fields = urljoin(shown.address, _quoted(form.action)), form.filled(values)
        if form.method != "post":
            address = f"{address.partition('?')[0]}?{urlencode(fields)}"
        return self._ask(_Way(address, fields if form.method == "post" else None, follow), shown)

    def _address(self, path: str) -> str:
        return f"http://{HOST}:{self._port}{_quoted(path)}"

    def _ask(self, way: _Way, before: Answer | None = None) -> Answer:
        """Send a request, follow its redirects and return the last response.

        `before` is the response that led to this request.
        """
        address, fields = way.address, way.fields
        for _ in range(HOPS):
            own = self._own(address)
            if own is None:
                raise LostError(before, f"the page leads out of the application, to {address}")
            data = None if fields is None else urlencode(fields).encode()
            before = self._once(urllib.request.Request(own, data, _HEADERS))
            location = before.headers.get("Location")
            if not way.follow or before.status not in _REDIRECTS or not location:
                return before
            address = urljoin(own, _quoted(location, "latin-1"))
            fields = fields if before.status in (307, 308) else None
        raise LostError(before, f"more than {HOPS} redirects, the last to {address}")

    def _own(self, address: str) -> str | None:
        """Return the URL with the host that cookies are stored for, or None if it is external."""
        parts = urlsplit(address)
        try:
            is_own = parts.hostname in _NAMES and parts.port == self._port
        except ValueError:  # the port is not a number
            return None
        if parts.scheme != "http" or not is_own:
            return None
        return parts._replace(netloc=f"{HOST}:{self._port}", fragment="").geturl()

    def _once(self, request: urllib.request.Request) -> Answer:
        timeout_s = self.baseline.timeout_s(self._limit_s)
        end_s = time.monotonic() + timeout_s
        try:
            try:
                response: Any = self._opener.open(request, timeout=timeout_s)
            except urllib.error.HTTPError as error:  # an error status is still a response
                response = error
            with response:
                body = bytearray()
                while piece := response.read1(1 << 16):
                    body += piece
                    if time.monotonic() > end_s or len(body) > MOST_BYTES:
                        raise TimeoutError
                if response.length:
                    raise IncompleteRead(bytes(body), response.length)
                return Answer(response.status, response.headers, bytes(body), request.full_url)
        except (OSError, HTTPException, ValueError) as error:
            reason = error.reason if isinstance(error, urllib.error.URLError) else error
            if isinstance(reason, TimeoutError):
                late = f"no complete response within {self._limit_s:g} s"
                if time.monotonic() >= end_s:  # otherwise the response is too large
                    self.baseline.excuse(timeout_s, self._limit_s, late)
                raise NoAnswerError(late) from None
            answer = str(reason) or type(reason).__name__
            raise NoAnswerError(f"no response: {answer}") from None


def _quoted(address: str, encoding: str = "utf-8") -> str:
    """Percent-encode the whitespace and non-ASCII characters in a URL."""
    return quote(address, safe=string.punctuation, encoding=encoding)
