"""A browser of one application on this machine: cookies, redirects and forms, but no scripts."""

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
"""Redirects that are followed for one page."""
MOST_BYTES: Final = 64 << 20
_NAMES: Final = (HOST, "localhost")
_REDIRECTS: Final = (301, 302, 303, 307, 308)
_HEADERS: Final = {"Accept": "text/html,*/*;q=0.8", "User-Agent": "Mozilla/5.0 (fuzzfarm)"}


class NoAnswerError(Exception):
    """The error of a request that nothing came back for; its text says how that went."""


class LostError(Exception):
    """The error of an answer, `shown`, from which no way leads on; its text says why."""

    def __init__(self, shown: Answer | None, text: str) -> None:
        super().__init__(text)
        self.shown = shown


@dataclasses.dataclass(frozen=True, slots=True)
class Answer:
    """What came back for a request."""

    status: int
    headers: HTTPMessage
    body: bytes
    address: str

    @property
    def type(self) -> str:
        """Its media type, such as `text/html`."""
        return self.headers.get_content_type() if "Content-Type" in self.headers else ""

    @property
    def text(self) -> str:
        """Its body as text."""
        try:
            return self.body.decode(self.headers.get_content_charset("utf-8"), "replace")
        except LookupError:  # no such encoding
            return self.body.decode("utf-8", "replace")


@dataclasses.dataclass(frozen=True, slots=True)
class _Way:
    """A request. `fields` are posted; None: nothing is."""

    address: str
    fields: Sequence[tuple[str, str]] | None
    follow: bool
    """Whether redirects are followed."""


class _Still(urllib.request.HTTPRedirectHandler):
    """A handler that follows no redirect: `Browser` does, and stays on this machine."""

    def redirect_request(
        self,
        req: urllib.request.Request,
        fp: IO[bytes],
        code: int,
        msg: str,
        headers: HTTPMessage,
        newurl: str,
    ) -> None:
        """Nothing to follow."""


class Browser:
    """A visitor, who keeps cookies."""

    def __init__(self, port: int, limit_s: float) -> None:
        """`limit_s`: wall seconds that an answer may take."""
        self._port = port
        self._limit_s = limit_s
        self.baseline = machine_load.Baseline()
        # Browsers send secure cookies to this machine without TLS, too.
        jar = CookieJar(DefaultCookiePolicy(secure_protocols=("http", "https")))
        self._opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(jar), _Still()
        )

    def visit(self, path: str, *, follow: bool = True) -> Answer:
        """What comes for a path. NoAnswerError when nothing does, LostError when redirects lead
        elsewhere, or nowhere."""
        return self._ask(_Way(self._address(path), None, follow))

    def submit(self, path: str, told: Mapping[str, str], *, follow: bool = True) -> Answer:
        """What comes for a form of the page, filled in, with all else that it has, such as tokens.
        Where the path shows no form, the fields are posted to it. LostError also when its forms
        have other fields."""
        shown = self.visit(path)
        forms = Document(shown.text).forms if shown.status == 200 else []
        if not forms:
            return self._ask(_Way(self._address(path), list(told.items()), follow))
        fitting = [form for form in forms if form.names.keys() >= told.keys()]
        if not fitting:
            there = "; ".join(", ".join(form.names) or "none" for form in forms)
            raise LostError(shown, f"no form with {', '.join(told)}; its forms have: {there}")
        form = fitting[0]
        address, fields = urljoin(shown.address, _quoted(form.action)), form.filled(told)
        if form.method != "post":
            address = f"{address.partition('?')[0]}?{urlencode(fields)}"
        return self._ask(_Way(address, fields if form.method == "post" else None, follow), shown)

    def _address(self, path: str) -> str:
        return f"http://{HOST}:{self._port}{_quoted(path)}"

    def _ask(self, way: _Way, before: Answer | None = None) -> Answer:
        """The last answer of a row of redirects. `before`: what led to the first address."""
        address, fields = way.address, way.fields
        for _ in range(HOPS):
            own = self._own(address)
            if own is None:
                raise LostError(before, f"it leads away from the application, to {address}")
            data = None if fields is None else urlencode(fields).encode()
            before = self._once(urllib.request.Request(own, data, _HEADERS))
            place = before.headers.get("Location")
            if not way.follow or before.status not in _REDIRECTS or not place:
                return before
            address = urljoin(own, _quoted(place, "latin-1"))
            fields = fields if before.status in (307, 308) else None
        raise LostError(before, f"more than {HOPS} redirects, the last to {address}")

    def _own(self, address: str) -> str | None:
        """An address of the application, by the name that cookies are kept for; None: of others."""
        parts = urlsplit(address)
        try:
            is_own = parts.hostname in _NAMES and parts.port == self._port
        except ValueError:  # the port is no number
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
            except urllib.error.HTTPError as error:  # an answer like others, but for its status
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
                late = f"no whole answer within {self._limit_s:g} s"
                if time.monotonic() >= end_s:  # otherwise it is too large
                    self.baseline.excuse(timeout_s, self._limit_s, late)
                raise NoAnswerError(late) from None
            said = str(reason) or type(reason).__name__
            raise NoAnswerError(f"no answer: {said}") from None


def _quoted(address: str, encoding: str = "utf-8") -> str:
    """An address whose letters beyond ASCII, and blanks, are escaped."""
    return quote(address, safe=string.punctuation, encoding=encoding)
