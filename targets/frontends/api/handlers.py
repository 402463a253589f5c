"""Decides from the responses whether the handler of each operation was entered, and succeeded."""

from __future__ import annotations

import collections
import re
import urllib.parse
from collections.abc import Collection, Mapping
from typing import Final

from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.support.operation_reports import FIX, report, report_success

_LOGIN: Final = "check `login`, `password` and `headers`"
_PATHS: Final = "check `base_path`, and that the document belongs to this server"
_ADDRESS: Final = "switch that redirect off for fuzzing, or correct the server's address"
_VALUES: Final = "check the document's schemas, and add examples of valid requests to it"
REJECTIONS: Final = {401: _LOGIN, 403: _LOGIN, 404: _PATHS, 405: _PATHS, 429: "lift its rate limit"}
"""The statuses with which a server turns a request away before it looks at it, and the fix."""
_NO_EVIDENCE: Final = {
    **REJECTIONS,
    **dict.fromkeys((407, 421, 426, 502, 503, 504), "check the server's address and its proxy"),
    **dict.fromkeys((400, 406, 408, 411, 413, 414, 415, 422, 431), _VALUES),
}
"""The statuses that a framework or a proxy sends by itself, with the most useful fixes first."""
_PLAIN_PATH: Final = re.compile(r"[\w/.~:@,=+-]*")
_LOGIN_PAGE: Final = re.compile(
    r"(?i)(?<![a-z])((log|sign)[-_]?[io]n|o?auth(ori[sz]e|enticate)?|sso|saml|oidc)(?![a-z])"
)


class Handlers:
    """The evidence of one process. `documented` has the statuses of each operation to test."""

    def __init__(
        self, documented: Mapping[str, Collection[str]], left_out: Mapping[str, str]
    ) -> None:
        self._documented = documented
        self.entered: set[str] = set()
        self._statuses: dict[str, set[int]] = collections.defaultdict(set)
        self._explained: set[str] = set()
        """The operations with a better reason than their statuses for not being tested."""
        self._destinations: dict[str, tuple[str, str]] = {}
        """The host and the path of each operation's first redirect that may be its own."""
        self._succeeded: set[str] = set()
        self._answers = collections.defaultdict[str, collections.Counter[str]](collections.Counter)
        """The answers of each operation before its first success."""
        report(documented, "never sent")
        for reason in dict.fromkeys(left_out.values()):
            report((label for label in left_out if left_out[label] == reason), reason)

    def enter(self, label: str, evidence: str) -> None:
        """Note that the handler of an operation was entered."""
        if label not in self.entered:
            self.entered.add(label)
            report([label], evidence, is_tested=True)

    def fail(self, label: str, answer: str, evidence: str = "a request failed") -> None:
        """Note that the handler of an operation was entered, but has given no response."""
        self.enter(label, evidence)
        self._count(label, answer)

    def _count(self, label: str, answer: str) -> None:
        """Count an answer that is no success, and report the operation's most common one."""
        if label in self._succeeded:
            return
        answers = self._answers[label]
        highest = max(answers.values(), default=0)
        was_leading = [name for name in answers if answers[name] == highest] == [answer]
        answers[answer] += 1
        # The latest report counts, and a repetition replaces that of a worker with few requests.
        is_due = not was_leading or answers[answer].bit_count() == 1
        if answers[answer] > highest and is_due:
            report_success(label, answer, has_succeeded=False)

    def hold_back(self, label: str, cause: str) -> None:
        """Note why an operation is not tested, if its statuses do not show the cause."""
        if label not in self.entered and label not in self._explained:
            self._explained.add(label)
            report([label], cause)

    def observe(self, label: str, request: Request, reply: Reply) -> None:
        """Report what a response shows about its operation, if that is new."""
        status = reply.status
        if status < 400 and label not in self._succeeded:
            self._succeeded.add(label)
            report_success(label, f"status {status}", has_succeeded=True)
        elif not request.is_anonymous:  # such a request is meant to be rejected
            self._count(label, f"status {status}")
        if label in self.entered:
            return
        is_redirect = 300 <= status < 400 and status != 304
        reason = self._of_redirect(label, request, reply) if is_redirect else ""
        if is_redirect and not _PLAIN_PATH.fullmatch(request.target.partition("?")[0]):
            # A server may encode or cut such a path, which then looks like another destination.
            if label not in self._explained and not self._statuses[label]:
                self._statuses[label].add(status)
                report([label], f"only redirected with status {status}{FIX}{_LOGIN}")
            return
        if not reason and status not in _NO_EVIDENCE:
            self.enter(label, f"answered with status {status}")
        elif request.is_anonymous or label in self._explained:
            return
        elif reason:
            self._explained.add(label)
            report([label], f"only redirected with status {status} to {reason}")
        elif status not in (statuses := self._statuses[label]):
            statuses.add(status)
            fix = next(fix for known, fix in _NO_EVIDENCE.items() if known in statuses)
            listed = " or ".join(map(str, sorted(statuses)))
            report([label], f"only answered with status {listed}{FIX}{fix}")

    def _of_redirect(self, label: str, request: Request, reply: Reply) -> str:
        """Return the destination of a redirect with the fix, or "" if the handler has sent it."""
        location = next((value for name, value in reply.headers if name.lower() == "location"), "")
        try:
            url = urllib.parse.urlsplit(location)
        except ValueError:  # it repeats a generated value
            url = urllib.parse.urlsplit("")
        path = urllib.parse.unquote(request.target.partition("?")[0])
        is_read = request.method in ("GET", "HEAD")
        is_form_result = not is_read and reply.status in (302, 303)
        if reason := _of_same_resource(path, url, is_form_result=is_form_result):
            return reason
        destination = url.hostname or "", url.path
        reason = f"{''.join(destination)[:80] or 'no valid location'}{FIX}{_LOGIN}"
        leads_back = path != "/" and path in urllib.parse.unquote(urllib.parse.unquote(url.query))
        if leads_back or _LOGIN_PAGE.search("".join(destination)):
            return reason
        statuses = self._documented[label]
        if str(reply.status) in statuses or "3XX" in statuses:
            # A page that should have content may document the redirect of its login check.
            has_content = is_read and any(status.startswith("2") for status in statuses)
            if url.netloc or not has_content:
                return ""
        # A prefix, such as that of a language, gives each path a destination of its own.
        pattern = destination[0], url.path.replace(path, "")
        has_varied = self._destinations.setdefault(label, pattern) != pattern
        return "" if has_varied else f"{reason}, or document the redirect as its only success"


def _of_same_resource(path: str, url: urllib.parse.SplitResult, *, is_form_result: bool) -> str:
    """Return the destination with the fix if a redirect only spells the request's URL otherwise."""
    new_path = urllib.parse.unquote(url.path)
    if new_path == path:
        if url.scheme == "https":
            return f"https{FIX}{_ADDRESS}"
        return "" if is_form_result else f"the same path{FIX}{_ADDRESS}"
    if new_path and new_path.rstrip("/") == path.rstrip("/"):
        which = "with" if new_path.endswith("/") else "without"
        return f"the path {which} a trailing slash{FIX}correct the paths in the document"
    return ""
