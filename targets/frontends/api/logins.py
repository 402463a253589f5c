"""Logs the users of an API in, by a request or by a function from the entry's `login` table."""

from __future__ import annotations

import base64
import dataclasses
import json
import re
import sys
import urllib.parse
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.api import slots, steps, transport
from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings, filled

OWN_PASSWORD: Final = "Fuzz-farm-4711"
"""The password of the users that the farm signs up, unless the entry names one."""
_REQUEST: Final = re.compile(r"(GET|POST|PUT) (/\S*)")
_TOKENS: Final = ("accesstoken", "token", "access", "jwt", "authtoken", "idtoken", "key")
Send = Callable[[Request], Reply]


@dataclasses.dataclass(frozen=True, slots=True)
class Login:
    """The `login` table. Its texts may contain `{user}` and `{password}`."""

    request: str = ""
    """The method and the path. Without `json` and `form`, it has Basic authentication."""
    json: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    form: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    token: str = ""
    """The key of the token in the response, such as `user.token`, unless it is a usual one."""
    header: str = "Authorization: Bearer {token}"
    signup: str = ""
    """The method and the path of the request that creates a user before the login."""
    signup_json: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    function: str = ""
    """A reference to `function(user, send)`, which returns the headers of that user."""
    users: tuple[str, ...] = ("alice",)
    passwords: tuple[str, ...] = ()
    """The environment variable with each user's password, in place of the entry's `password`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Session:
    """A user's headers, and the requests that have led to them."""

    headers: dict[str, str]
    variable: str
    """The shell variable that stands for `token` in a report."""
    token: str
    requests: tuple[Request, ...] = ()


def login_of(settings: ServerSettings) -> Login | None:
    """Return the entry's login, or None. Raise FarmError if it is malformed."""
    where = f"[{TABLE}.{settings.name}.login]"
    login = read(Login, settings.login, where) if settings.login else None
    if settings.private and (login is None or len(login.users) != 2):
        raise FarmError(f'{where}: `private` needs two users: write users = ["alice", "bob"]')
    if login is None:
        return None
    if bool(login.request) == bool(login.function):
        raise FarmError(
            f'{where}: write either request = "POST /login" or function = "MODULE:NAME"'
        )
    for key in ("request", "signup"):
        if (text := getattr(login, key)) and not _REQUEST.fullmatch(text):
            raise FarmError(f'{where}: {key} must be a method and a path, such as "POST /login"')
    if not 1 <= len(set(login.users)) == len(login.users) <= 2:
        raise FarmError(f"{where}: users must be one name, or two different names")
    if login.passwords and len(login.passwords) != len(login.users):
        raise FarmError(f"{where}: passwords must name one environment variable for each user")
    if login.json and login.form:
        raise FarmError(f"{where} has json and form: keep the one that the login request takes")
    if not re.fullmatch(r"[\w-]+: .*\{token\}.*", login.header):
        raise FarmError(f'{where}: write header like "Authorization: Bearer {{token}}"')
    if login.request and not (login.signup or login.passwords or settings.password):
        raise FarmError(
            f"{where} has no password: set `passwords` to the names of environment variables, or "
            "let `signup` name the request that creates a user"
        )
    return login


class Sessions:
    """The users who are logged in to one run of a server."""

    def __init__(self, settings: ServerSettings, login: Login, send: Send) -> None:
        self.login, self._settings, self._send = login, settings, send
        self.current: dict[str, Session] = {}
        """The sessions by `Step.user`."""
        self.passwords: dict[str, str] = {}
        """The passwords that have been sent, by the variables that hold them."""
        self._renames = 0

    def of(self, role: str) -> Session:
        """Return the session for a `Step.user`. Raise FarmError if the login fails."""
        if role not in self.current:
            index = int(role == steps.SECOND)
            name = self.login.users[index]
            variable = f"TOKEN_{re.sub(r'[^A-Za-z0-9].*', '', name).upper()}"
            log_in = self._by_function if self.login.function else self._by_request
            self.current[role] = log_in(index, variable)
        return self.current[role]

    def _by_function(self, index: int, variable: str) -> Session:
        def send(method: str, path: str, *, json: Any = None, form: Any = None) -> Reply:
            return self._send(_request(f"{method} {path}", json, form))

        where, project = f"the login of {self._settings.name}", self._settings.project
        sys.path += [it for it in (project, f"{project}/src") if it not in sys.path]
        function = load(self.login.function, where)
        try:
            headers = dict(function(self.login.users[index], send))
        except Exception as error:  # the user needs one line, and it is no bug of the API
            cause = f"{type(error).__name__}: {error}"
            raise FarmError(f"{where} fails ({cause}): correct {self.login.function}") from None
        if not headers or not all(transport.is_header(*it) for it in headers.items()):
            raise FarmError(f"{where}: {self.login.function} must return a dict of HTTP headers")
        return Session(headers, variable, max(headers.values(), key=len).split()[-1])

    def _by_request(self, index: int, variable: str) -> Session:
        login, name = self.login, self.login.users[index]
        requests, reply = self._attempt(index, name)
        if reply.status >= 400 and login.signup:  # a request may have changed the password
            self._renames += 1
            requests, reply = self._attempt(
                index, re.sub(r"\w+", rf"\g<0>{self._renames}", name, count=1)
            )
        where = f"server {self._settings.name}: the login of {name}"
        if reply.status >= 400:
            raise FarmError(
                f"{where} gets status {reply.status}: check the table `login`, and `exclude` the "
                "operations that change a password or delete a user"
            )
        cookies = [it.partition(";")[0] for key, it in reply.headers if key.lower() == "set-cookie"]
        headers = {"Cookie": "; ".join(cookies)} if cookies else {}
        if token := _token(slots.parsed(reply.body), login.token):
            key, _, value = login.header.partition(": ")
            headers[key] = value.replace("{token}", token)
        elif login.token or not cookies:
            raise FarmError(f"{where} returns no token: set `token` to its key in the response")
        return Session(headers, variable, token or headers["Cookie"], requests)

    def _attempt(self, index: int, name: str) -> tuple[tuple[Request, ...], Reply]:
        """Sign a user up if possible, log in, and return those requests and the last response."""
        login = self.login
        variable = login.passwords[index] if login.passwords else self._settings.password
        password = dataclasses.replace(self._settings, password=variable).secret() or OWN_PASSWORD
        if variable:
            self.passwords[variable] = password
        values = {"user": name, "password": password}
        request = _request(login.request, _filled(login.json, values), _filled(login.form, values))
        if request.body is None:
            basic = base64.b64encode(f"{name}:{password}".encode()).decode()
            request = dataclasses.replace(request, login={"Authorization": f"Basic {basic}"})
            self.passwords[f"BASIC_LOGIN_{index + 1}"] = basic
        sent: tuple[Request, ...] = (request,)
        if login.signup:  # it fails if the user exists, which is fine
            body = _filled(login.signup_json or login.json, values)
            sent = (_request(login.signup, body, _filled(login.form, values)), request)
        return sent, [self._send(it) for it in sent][-1]


def _request(line: str, body: Any, form: Mapping[str, Any] | None) -> Request:
    method, _, path = line.partition(" ")
    headers, content = {}, None
    if body:
        headers, content = {"Content-Type": "application/json"}, json.dumps(body).encode()
    elif form:
        headers, content = {"Content-Type": slots.FORM}, urllib.parse.urlencode(form).encode()
    return Request(method, transport.encoded(path), headers, content, login={})


def _filled(value: Any, values: Mapping[str, str]) -> Any:
    if isinstance(value, dict):
        return {key: _filled(it, values) for key, it in value.items()}
    return filled(value, values) if isinstance(value, str) else value


def _token(body: Any, key: str) -> str:
    """Return the token in a login's response, or an empty string.

    >>> _token({"user": {"accessToken": "a", "key": "b"}}, ""), _token({"a": {"b": "c"}}, "a.b")
    ('a', 'c')
    """
    texts = {at: it for at, it in slots.parts_of(body) if type(it) is str and it.isprintable()}
    if key:
        return texts.get("/" + key.replace(".", "/"), "")
    names = {re.sub(r".*/|[_-]", "", at).lower(): it for at, it in texts.items()}
    return next((names[it] for it in (*_TOKENS, "") if it in names), "")
