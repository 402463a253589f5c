"""Retries GitHub requests after rate limits and transient errors, until a deadline.

A primary rate limit ends at `x-ratelimit-reset`. A secondary one ends after `retry-after`, or else
after one minute, doubled on each retry. See https://docs.github.com/rest/using-the-rest-api.
"""

from __future__ import annotations

import dataclasses
import email.utils
import random
import time
from collections.abc import Callable, Mapping
from typing import TypeVar

import github
import requests

from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.triage.text import moment, safe

FIRST_PAUSE_S = 0.5
MAX_PAUSE_S = 30.0
SECONDARY_PAUSE_S = 60.0
MAX_MESSAGE = 300
"""The most characters of GitHub's error message that are quoted."""

Result = TypeVar("Result")


class RejectedRequest(FarmError):
    """GitHub rejected a request, and retrying will not help. `status` is the HTTP status."""

    def __init__(self, text: str, status: int) -> None:
        super().__init__(text)
        self.status = status


@dataclasses.dataclass(frozen=True, slots=True)
class Pause:
    """A wait before a retry. `uncertain` means that the failed request may have taken effect."""

    wait_s: float
    reason: str
    uncertain: bool


@dataclasses.dataclass(slots=True)
class RetryPolicy:
    """A retry policy that never sleeps past `deadline` (monotonic seconds).

    A write that may have taken effect is looked up before it is repeated. `repo` is used in error
    messages.
    """

    deadline: float
    repo: str
    hide: Callable[[str], str]
    """A function that removes the token from a text."""
    warn: Callable[[str], None]
    """A function that receives a message about each wait."""
    sleep: Callable[[float], None] = time.sleep
    monotonic: Callable[[], float] = time.monotonic
    now: Callable[[], float] = time.time
    rng: random.Random = dataclasses.field(default_factory=random.Random)

    @property
    def left_s(self) -> float:
        """The seconds until the deadline."""
        return self.deadline - self.monotonic()

    def attempt(
        self,
        what: str,
        act: Callable[[], Result],
        done: Callable[[], Result | None] = lambda: None,
    ) -> Result:
        """Call `act`, with retries, and return its result.

        After a failure that may have taken effect, `done` looks for the result before the next try.
        Raise Refused if GitHub rejects the request, and MissingError if the time runs out.
        """
        tries = 0
        while True:
            try:
                return act()
            except (github.GithubException, requests.RequestException, ValueError) as error:
                # ValueError means that the response is not JSON: truncated, or from a proxy.
                pause = self._pause_after(what, error, tries)
            except AssertionError as error:  # PyGithub asserts that links stay on the same host
                raise RejectedRequest(
                    f"{what}: GitHub sent an unexpected response ({error})", 0
                ) from None
            tries += 1
            if pause.wait_s >= self.left_s:
                until = moment(self.now() + pause.wait_s)
                raise MissingError(
                    f"{what}: {pause.reason}; the next try would be at {until}, "
                    "which is past the limit of --seconds"
                )
            self.warn(f"{what}: {pause.reason}; retrying in {pause.wait_s:.1f} s")
            self.sleep(pause.wait_s)
            if pause.uncertain:
                found = done()
                if found is not None:
                    return found

    def _pause_after(self, what: str, error: Exception, tries: int) -> Pause:
        backoff = min(MAX_PAUSE_S, FIRST_PAUSE_S * 2**tries) * self.rng.uniform(0.5, 1.0)
        if not isinstance(error, github.GithubException):
            kind = (
                "the request timed out"
                if isinstance(error, requests.Timeout)
                else "the connection failed"
            )
            kind = (
                kind
                if isinstance(error, requests.RequestException)
                else "the response was unreadable"
            )
            return Pause(backoff, f"{kind} ({type(error).__name__})", uncertain=True)
        headers = {name.lower(): str(text) for name, text in (error.headers or {}).items()}
        message = self.hide(safe(_error_message(error.data))[:MAX_MESSAGE])
        if error.status in (403, 429):
            wait_s = self._limit(headers, message, tries, backoff)
            if wait_s is not None:
                return Pause(wait_s, f"GitHub's rate limit is reached ({message})", uncertain=False)
        if error.status >= 500 or error.status == 408:
            wait_s = max(backoff, _number(headers.get("retry-after")) or 0.0)
            return Pause(wait_s, f"GitHub failed with status {error.status}", uncertain=True)
        raise RejectedRequest(
            f"{what}: {refusal(error.status, message, self.repo)}", error.status
        ) from None

    def _limit(
        self, headers: Mapping[str, str], message: str, tries: int, backoff: float
    ) -> float | None:
        """Return the seconds until a rate limit ends, with jitter; None if this is no rate
        limit."""
        jitter = self.rng.uniform(0.0, 0.5)
        asked = _number(headers.get("retry-after"))
        if asked is not None:
            return max(asked, backoff) + jitter
        reset = _number(headers.get("x-ratelimit-reset"))
        if headers.get("x-ratelimit-remaining") == "0" and reset is not None:
            return max(reset - self._server_now(headers) + 1.0, backoff) + jitter
        if "rate limit" in message.lower() or "abuse detection" in message.lower():
            return SECONDARY_PAUSE_S * float(2**tries) + jitter
        return None

    def _server_now(self, headers: Mapping[str, str]) -> float:
        """Return the Unix time according to GitHub, because the local clock may be wrong."""
        try:
            return email.utils.parsedate_to_datetime(headers["date"]).timestamp()
        except (KeyError, ValueError):
            return self.now()


def refusal(status: int, message: str, repo: str) -> str:
    """Return a one-line error message for an HTTP status that is not retried."""
    match status:
        case 401:
            return f"GitHub does not accept the token ({message}); set GITHUB_TOKEN to a valid one"
        case 403 if "is locked" in message:
            return f"the issue has just been locked ({message}); run the command again"
        case 403:
            return (
                f"the token lacks permission in {repo} ({message}); it needs write access to issues"
            )
        case 404:
            return f"{repo} does not exist, or the token has no access to it ({message})"
        case 410:
            return f"issues are disabled in {repo} ({message}), or this issue was deleted"
        case 422:
            return f"GitHub does not accept the content ({message})"
    return f"GitHub rejected the request with status {status} ({message})"


def _error_message(data: object) -> str:
    """Return the message of an error response, including the validation errors of a 422."""
    if not isinstance(data, dict):
        return str(data or "no message")
    reasons = []
    errors = data.get("errors")
    for one in errors if isinstance(errors, list) else []:
        fields = one if isinstance(one, dict) else {"message": one}
        words = [fields.get(name) for name in ("resource", "field", "code", "message")]
        reasons.append(" ".join(str(word) for word in words if word))
    text = str(data.get("message") or data.get("data") or "no message")
    return " ".join(f"{text}{': ' if reasons else ''}{'; '.join(reasons)}".split())


def _number(text: str | None) -> float | None:
    try:
        return max(0.0, float(text)) if text else None
    except ValueError:
        return None
