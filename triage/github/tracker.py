"""The client for GitHub's API. Requests run one at a time, with retries that never repeat a write.

PyGithub's own retries are off, because they resend a POST without checking whether it took effect.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import functools
import urllib.parse
from collections.abc import Callable, Iterator, Mapping
from typing import Any, TypeVar

import github
from github.GithubObject import NotSet
from github.Issue import Issue
from github.IssueComment import IssueComment
from github.Label import Label
from github.PaginatedList import PaginatedList
from github.Repository import Repository

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.github import body
from fuzzfarm.triage.github.retries import RejectedRequest, RetryPolicy
from fuzzfarm.triage.github.threads import DUPLICATE, LABEL, Comment, Thread

GITHUB = "https://api.github.com"
PER_PAGE = 100
TIMEOUT_S = deadlines.scaled(20.0)
COLOUR = "ededed"

_Item = TypeVar("_Item", Issue, IssueComment, Label)
_LOOPBACK = ("127.0.0.1", "localhost", "::1")
_WHO = "query { viewer { login } }"
_ORIGINAL = """query($owner: String!, $name: String!, $number: Int!) {
  repository(owner: $owner, name: $name) { issue(number: $number) { %s } } }"""
_LINKS = (
    "duplicateOf { number url }",
    # The fallback for GitHub Enterprise Servers that lack the field above.
    "timelineItems(last: 1, itemTypes: [MARKED_AS_DUPLICATE_EVENT]) { nodes { "
    "... on MarkedAsDuplicateEvent { canonical { ... on Issue { number url } } } } }",
)
"""The GraphQL fields that name the original of a duplicate issue, which the REST API omits."""


@dataclasses.dataclass(frozen=True, slots=True)
class Access:
    """The API's URL and token, the timeout for one response, and the pause between two writes."""

    api: str
    token: str = dataclasses.field(repr=False)
    timeout_s: float = TIMEOUT_S
    pace_s: float = 1.0


class Tracker:
    """The issue tracker of one repository.

    Call `open` first. Methods raise the errors of `RetryPolicy.attempt`.
    """

    def __init__(self, access: Access, repo: str, retries: RetryPolicy) -> None:
        """Raise FarmError if the API's URL is invalid or would send the token unencrypted."""
        _check_address(access.api)
        self._retries = retries
        self._name = repo
        self._github = github.Github(
            base_url=access.api.rstrip("/"),
            auth=github.Auth.Token(access.token),
            user_agent="fuzzfarm",
            timeout=max(1, round(access.timeout_s)),
            per_page=PER_PAGE,
            retry=None,
            seconds_between_requests=0.0,  # sequential reads are slow enough
            seconds_between_writes=access.pace_s,
        )
        self._repo: Repository | None = None
        self._issues: dict[int, Issue] = {}
        self._comments: dict[int, IssueComment] = {}
        self._labels: set[str] = set()

    def open(self) -> tuple[str, bool]:
        """Look up the repository; return its canonical `OWNER/NAME` and whether it is private."""

        def read() -> tuple[Repository, str, bool, str]:
            repo = self._github.get_repo(self._name)
            closed = "is archived: nothing can be filed there" if repo.archived else ""
            if not repo.has_issues:
                closed = "has its issues disabled: enable them in the repository's settings"
            return repo, repo.full_name, bool(repo.private), closed

        self._repo, name, private, closed = self._retries.attempt("opening the repository", read)
        if closed:
            raise FarmError(f"{name} {closed}")
        return name, private

    def login(self) -> str:
        """Return the account of the token, or an empty string if GitHub does not reveal it.

        A GitHub App's token, as in workflows, may not read `/user`, but GraphQL names its bot.
        """
        user = self._github.get_user()
        asked = "looking up the token's account"
        with contextlib.suppress(RejectedRequest):
            return self._retries.attempt(asked, lambda: user.login)
        response = self._graph(asked, _WHO, {}).get("viewer") or {}
        return str(response.get("login") or "")

    def labelled(self) -> list[Thread]:
        """Return all open and closed issues with fuzzfarm's label, without their comments."""
        return list(self._listed("listing the issues", "asc", lambda _: True))

    def newer(self, than: int) -> list[Thread]:
        """Return the labelled issues whose number is higher than `than`."""
        return list(
            self._listed("listing the newest issues", "desc", lambda issue: issue.number > than)
        )

    def read(self, number: int) -> Thread | None:
        """Return one issue with its comments, or None if it was deleted or transferred."""

        def get() -> Issue:
            issue = self._opened.get_issue(number)
            _thread(issue)  # load all lazy fields here, where errors are retried
            return issue

        what = f"reading #{number}"
        try:
            issue = self._retries.attempt(what, get)
        except RejectedRequest as refused:
            if refused.status in (404, 410):
                return None
            raise
        if not self._is_here(issue.html_url):
            return None
        self._issues[number] = issue
        return dataclasses.replace(_thread(issue), comments=tuple(self.comments(number)))

    def comments(self, number: int) -> list[Comment]:
        """Return all comments of an issue, oldest first."""
        what = f"reading the comments of #{number}"
        pages = self._retries.attempt(what, self._issues[number].get_comments)
        found = []
        for comment in self._items(what, pages):
            self._comments[comment.id] = comment
            found.append(_comment(comment))
        return sorted(found, key=lambda comment: comment.id)

    def original(self, number: int) -> int:
        """Return the number of the issue that issue `number` duplicates, according to GitHub.

        Return 0 if GitHub links no issue, or one in another repository.
        """
        owner, _, name = self._opened.full_name.partition("/")
        about = {"owner": owner, "name": name, "number": number}
        for field in _LINKS:
            response = self._graph(
                f"looking up the original of #{number}", _ORIGINAL % field, about
            )
            issue = (response.get("repository") or {}).get("issue") or {}
            events = (issue.get("timelineItems") or {}).get("nodes") or [{}]
            linked = issue.get("duplicateOf") or (events[-1] or {}).get("canonical") or {}
            if linked:
                return int(linked["number"]) if self._is_here(str(linked["url"])) else 0
        return 0

    def create(
        self, title: str, text: str, labels: tuple[str, ...], done: Callable[[], Thread | None]
    ) -> Thread:
        """Create and return an issue. After a failed request, `done` looks whether it exists."""

        def post() -> Thread:
            issue = self._opened.create_issue(title, text, labels=list(labels))
            self._issues[issue.number] = issue
            return _thread(issue)

        self._ensure(labels)
        thread = self._retries.attempt("creating an issue", post, done)
        return dataclasses.replace(thread, comments=())

    def edit(
        self, thread: Thread, *, text: str | None = None, state: str = "", reason: str = ""
    ) -> Thread:
        """Change the body or state of an issue and return it. Repeating this is harmless."""
        issue = self._issues[thread.number]

        def patch() -> Thread:
            issue.edit(
                body=NotSet if text is None else text,
                state=state or NotSet,
                state_reason=reason or NotSet,
            )
            return _thread(issue)

        changed = self._retries.attempt(f"editing #{thread.number}", patch)
        return dataclasses.replace(changed, comments=thread.comments)

    def add_comment(self, thread: Thread, text: str, is_it: Callable[[Comment], bool]) -> Thread:
        """Post a comment and return the updated issue.

        After a failed request, `is_it` recognizes the comment if it was posted nonetheless.
        """
        number = thread.number
        known = {comment.id for comment in thread.comments or ()}

        def post() -> Comment:
            comment = self._issues[number].create_comment(text)
            self._comments[comment.id] = comment
            return _comment(comment)

        def done() -> Comment | None:
            new = (comment for comment in self.comments(number) if comment.id not in known)
            return next((comment for comment in new if is_it(comment)), None)

        comment = self._retries.attempt(f"commenting on #{number}", post, done)
        return dataclasses.replace(thread, comments=(*(thread.comments or ()), comment))

    def reword(self, thread: Thread, comment: Comment, text: str) -> Thread:
        """Replace the text of one comment and return the updated issue."""
        written = self._comments[comment.id]

        def patch() -> Comment:
            written.edit(text)
            return _comment(written)

        changed = self._retries.attempt(f"editing a comment of #{thread.number}", patch)
        return dataclasses.replace(
            thread,
            comments=tuple(
                changed if one.id == comment.id else one for one in thread.comments or ()
            ),
        )

    @property
    def _opened(self) -> Repository:
        if self._repo is None:
            raise ValueError("open the tracker first")
        return self._repo

    def _is_here(self, url: str) -> bool:
        """Return whether a URL belongs to this repository."""
        return url.casefold().startswith(f"{self._opened.html_url}/".casefold())

    def _graph(self, what: str, query: str, about: Mapping[str, Any]) -> Mapping[str, Any]:
        """Run a GraphQL query; return no data if the server or the token does not support it."""

        def post() -> Mapping[str, Any]:
            _, answer = self._github.requester.graphql_query(query, dict(about))
            return answer.get("data") or {}

        try:
            return self._retries.attempt(what, post)
        except RejectedRequest as refused:
            if refused.status == 401:
                raise
            return {}

    def _listed(
        self, what: str, direction: str, wanted: Callable[[Issue], bool]
    ) -> Iterator[Thread]:
        """Yield labelled issues by creation time, and stop at the first that is not `wanted`."""
        pages = self._retries.attempt(
            what,
            lambda: self._opened.get_issues(
                state="all", labels=[LABEL], sort="created", direction=direction
            ),
        )
        for issue in self._items(what, pages):
            if not wanted(issue):
                return
            # Reading `pull_request` would cost a request for each issue. The whole suffix is
            # compared, because a repository may be named `pull`.
            if not issue.html_url.endswith(f"/pull/{issue.number}"):
                self._issues[issue.number] = issue
                yield _thread(issue)

    def _items(self, what: str, pages: PaginatedList[_Item]) -> Iterator[_Item]:
        """Yield the items of all pages. After an error, only the failed page is requested again."""
        at = 0
        while True:
            found = self._retries.attempt(what, functools.partial(_item, pages, at))
            if found is None:
                return
            yield found
            at += 1

    def _ensure(self, labels: tuple[str, ...]) -> None:
        """Create the labels that the repository lacks, even if another machine does so too."""
        if not self._labels:
            what = "reading the labels"
            pages = self._retries.attempt(what, self._opened.get_labels)
            self._labels = {label.name.casefold() for label in self._items(what, pages)}
        for name in labels:
            if name.casefold() in self._labels:
                continue
            try:
                self._retries.attempt(f"creating the label {name!r}", self._maker(name))
            except RejectedRequest as refused:
                if refused.status != 422 or "already_exists" not in str(refused):
                    raise
            self._labels.add(name.casefold())

    def _maker(self, name: str) -> Callable[[], Label]:
        colour = body.COLOURS.get(name, COLOUR)
        about = body.DESCRIPTIONS.get(name, "fuzzfarm")
        return lambda: self._opened.create_label(name, colour, about)


def _item(pages: PaginatedList[_Item], at: int) -> _Item | None:
    try:
        return pages[at]
    except IndexError:
        return None


def _check_address(api: str) -> None:
    try:
        address = urllib.parse.urlsplit(api)
        _ = address.port
    except ValueError as error:
        raise FarmError(
            f"--api {api!r} is not a valid URL ({error}); GitHub's API is at {GITHUB}"
        ) from None
    if address.scheme not in ("http", "https") or not address.hostname or address.username:
        raise FarmError(
            f"--api {api!r} is not an http(s) URL without a login; GitHub's API is at {GITHUB}"
        )
    if address.scheme == "http" and address.hostname not in _LOOPBACK:
        raise FarmError(f"--api {api!r} would send the token unencrypted; use https://")


def _thread(issue: Issue) -> Thread:
    return Thread(
        number=issue.number,
        url=issue.html_url,
        title=issue.title,
        body=issue.body or "",
        author=issue.user.login if issue.user else "",
        labels=frozenset(label.name for label in issue.labels),
        is_open=issue.state == "open",
        reason=issue.state_reason or "",
        created_s=_seconds(issue.created_at),
        closed_s=_seconds(issue.closed_at) if issue.closed_at else None,
        comments=None if issue.comments else (),
        original=None if issue.state_reason == DUPLICATE else 0,
        is_locked=bool(issue.locked),
    )


def _comment(comment: IssueComment) -> Comment:
    return Comment(
        id=comment.id,
        body=comment.body or "",
        author=comment.user.login if comment.user else "",
        association=comment.author_association or "",
        created_s=_seconds(comment.created_at),
    )


def _seconds(moment: datetime.datetime) -> float:
    return moment.timestamp()
