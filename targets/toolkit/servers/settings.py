"""The settings of a user's server, from a `[tool.fuzzfarm.servers.NAME]` table."""

from __future__ import annotations

import dataclasses
import os
import re
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_tables import COMMAND_LINE

TABLE: Final = "tool.fuzzfarm.servers"
POSTGRESQL: Final = ("postgresql",)
"""The value of `backend` that stands for a throwaway PostgreSQL."""
_DEFAULT_START_S: Final = 20.0
_VARIABLE: Final = re.compile(r"[A-Z]+(?:_[A-Z0-9_]*)?")
"""The usual form of a variable name.

Any other value of `password` may be the password itself, and is never printed.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class ServerSettings:
    """The settings of one server. `password` is the name of an environment variable."""

    name: str
    target: str = ""
    address: str = ""
    project: str = ""
    """The absolute path of the folder with `pyproject.toml`, where relative paths start."""

    command: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """The command line that starts the server, with placeholders such as `{port}` and `{dir}`."""
    build: str = ""
    """The shell command that builds the server."""
    coverage: bool = False
    """Whether `build` adds coverage."""
    ports: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """The target or the settings of each port, by the name in its placeholder `{NAME_port}`."""
    port: str = ""
    """The name of the port that this entry tests, if the server has several."""
    app: str = ""
    """For `api`: the ASGI or WSGI application to call in process, as `MODULE:NAME`."""
    environment: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """Additional environment variables of the server. Their values may have placeholders."""
    files: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """Text files to write into `{dir}` before each start, by name. They may have placeholders."""
    backend: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """The command line of a second server that this one needs. It listens on `{backend_port}`."""
    setup: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """The command line that runs once the backend is ready, such as a migration."""
    log: str = ""
    """The file to which the server writes its log, if not to stdout or stderr."""
    start_seconds: float = _DEFAULT_START_S
    """The time that the server may take to become ready."""
    late_seconds: float = 0.5
    """The time for which a replay waits for an idle server to fail after the input has passed."""
    memory_mib: int = 4096
    """The resident memory that each process of the server may use."""
    instrument: tuple[str, ...] = ()
    """The installed packages that belong to a Python server, in addition to the project's files."""
    no_detect: tuple[str, ...] = ()
    """The injection detectors that do not run in a Python server."""
    scenarios: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """The commands with which the server runs a scenario of a suite, by the scenario's name."""

    seeds: str = ""
    """For `wire`: the folder with recorded message sequences."""
    graph: str = ""
    """For `wire`: a `module:function` reference to a boofuzz graph."""

    root: str = ""
    """For `path`: the folder that the server serves."""
    mount: str = ""
    """For `path`: the URL prefix under which the server serves `root`."""
    links: str = "follow"
    """For `path`: whether the server may `follow` symbolic links out of its root, or `refuse`."""

    operation: str = ""
    """For `api` with a JSON Schema: the method and path that receive it, such as `POST /items`."""
    response_schema: str = ""
    """For `api` with a JSON Schema: the JSON Schema of successful responses."""
    base_path: str = ""
    """For `api`: the prefix of every path, in place of the one in the document."""
    headers: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """For `api`: the headers of every request. `{password}` stands for the secret."""
    exclude: tuple[str, ...] = ()
    """For `api`: glob patterns for the operations to leave out, such as `DELETE *`."""
    login: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """For `api`: the request or the function with which one or two users log in."""
    private: tuple[str, ...] = ()
    """For `api`: glob patterns for the operations whose objects only their creator may access."""
    public: tuple[str, ...] = ()
    """For `api`: glob patterns for the operations that need no login, despite the document."""
    isolated: bool = False
    """Whether the server or `app` stays isolated whatever the settings of the sandbox allow."""

    database: int = 0
    user: str = ""
    password: str = ""
    schema: str = ""
    """The database on a SQL server, or the OpenAPI document or JSON Schema of an API."""
    primary: str = ""
    replicas: tuple[str, ...] = ()
    """The addresses of the replicas that a proxy forwards to."""
    connections: int = 0
    """The maximum number of connections from a proxy to each server, or 0 for no limit."""
    sticky_seconds: float = 0.0
    """The seconds after a write for which a proxy avoids replicas, or 0 if it does not guarantee
    that.
    """
    free_memory_mib: int = 0
    """The free memory of a key-value server that does not report it, or 0 if unknown."""

    def mentions(self, placeholder: str) -> bool:
        """Return whether the entry uses a placeholder, which is given without its braces."""
        texts = (*self.command, *self.backend, *self.setup, *self.files.values())
        return any(
            f"{{{placeholder}}}" in str(text) for text in (*texts, *self.environment.values())
        )

    @property
    def has_prerequisites(self) -> bool:
        """Whether each start needs a new backend or a new folder."""
        return bool(self.backend or self.setup or self.mentions("dir"))

    def secret(self) -> str:
        """Return the password, which is empty if none is configured.

        Raise FarmError if its environment variable is not set.
        """
        if not self.password:
            return ""
        found = os.environ.get(self.password)
        if found is None and not _VARIABLE.fullmatch(self.password):
            raise FarmError(
                f"server {self.name}: `password` is not the name of a variable that is set: "
                "put the password into an environment variable, and write its name there"
            )
        if found is None:
            raise FarmError(
                f"server {self.name}: the environment variable {self.password} is not set: "
                "set it to the server's password"
            )
        return found

    def start_limit_s(self) -> float:
        """Return `start_seconds`, scaled for this machine if it has its default value.

        The field itself is not scaled, because it is stored with crashes.
        """
        if self.start_seconds == _DEFAULT_START_S:
            return deadlines.scaled(self.start_seconds)
        return self.start_seconds


def from_record(record: Mapping[str, Any]) -> ServerSettings:
    """Return the settings that an adapter of a `server://NAME` subject receives as JSON data."""
    values: dict[str, Any] = {
        key: tuple(it) if isinstance(it, list) else it for key, it in record["server"].items()
    }
    return ServerSettings(**values)


def filled(text: str, values: Mapping[str, object]) -> str:
    """Replace each `{name}` that `values` has. Other braces stay, as configuration files need them.

    >>> filled("server { listen {port}; }", {"port": 80})
    'server { listen 80; }'
    """
    return re.sub(r"\{(\w+)\}", lambda found: str(values.get(found[1], found[0])), text)
