"""An ASGI or WSGI application in the role of a server, with the exceptions that it only logs."""

from __future__ import annotations

import importlib
import logging
import os
import sys
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.frontends.api import attribution, gateways
from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.support import temporary_folders
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import blocked_calls
from fuzzfarm.targets.toolkit.servers.launcher import Server
from fuzzfarm.targets.toolkit.servers.prerequisites import Prerequisites
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, filled
from fuzzfarm.targets.toolkit.servers.starting import NotStarted

DOCUMENTS: Final = (
    "/openapi.json",
    "/api/openapi.json",
    "/api/v1/openapi.json",
    "/api/schema/?format=json",
    "/schema/openapi.json",
    "/schema/?format=json",
    "/swagger.json",
    "/api/swagger.json",
    "/apispec.json",
    "/apispec_1.json",
    "/openapi/openapi.json",
    "/docs/openapi.json",
    "/api/v2/openapi.json",
    "/v1/openapi.json",
    "/openapi.yaml",
    "/openapi",
)
"""The paths at which frameworks serve the document by default, or by common convention."""


class Application(Server):
    """The entry's `app`. The constructor imports it, and raises FarmError if that fails."""

    def __init__(self, settings: ServerSettings) -> None:
        super().__init__(settings)
        self._prerequisites: Prerequisites | None = None
        os.environ.update(self._provide())
        folders = (settings.project, f"{settings.project}/src")
        sys.path += [it for it in folders if it not in sys.path]
        self._application = _imported(settings.app)
        self._main = settings.app.partition(":")[0]
        installed = attribution.installed_packages(self._application, self._main)
        self._packages = (*settings.instrument, *installed)
        self._gateway: gateways.Asgi | gateways.Wsgi | None = None
        self._is_busy = False
        self._exit: Callable[[], object] | None = None
        self.logged: list[BaseException] = []
        """The exceptions that the latest request has logged, as Flask and Django do for a 500."""

    @property
    def address(self) -> tuple[str, int]:
        """The host and port that the application receives, on which nothing listens."""
        return gateways.ADDRESS

    @property
    def can_fork(self) -> bool:
        """Whether the application has no backend or folder, whose address a fork would keep."""
        return self._prerequisites is None

    def examine(self, *, suspect: bool = False) -> None:
        """Raise MissingError if the backend has ended. `call` raises the application's failures."""
        del suspect
        if self._prerequisites is not None and self._prerequisites.has_lost_backend():
            raise MissingError(
                f"server {self.settings.name}: its backend has ended: raise memory_mib, or "
                "exclude the operation that stops it"
            )

    def _provide(self) -> dict[str, str]:
        """Start the backend, run the setup, and return the application's variables."""
        settings = self.settings
        if not settings.has_prerequisites:
            values = {"project": settings.project}
            return {name: filled(str(text), values) for name, text in settings.environment.items()}
        prerequisites = Prerequisites(settings, temporary_folders.own_folder("fuzzfarm-server-"))
        prerequisites.clear()
        try:
            prerequisites.provide({}, settings.start_limit_s())
        except NotStarted as problem:
            prerequisites.stop()
            raise self.not_started(problem) from None
        self._prerequisites = prerequisites
        return prerequisites.configure()

    def documents(self) -> list[str]:
        """Return the paths at which the application may serve its document, likeliest first."""
        config = getattr(self._application, "config", None)
        named = [getattr(self._application, it, None) for it in ("openapi_url", "spec_path")]
        if isinstance(config, dict) and config.get("OPENAPI_URL_PREFIX") is not None:
            name = config.get("OPENAPI_JSON_PATH", "openapi.json")
            named.append(f"{config['OPENAPI_URL_PREFIX'].rstrip('/')}/{name.lstrip('/')}")
        return [*(it for it in named if isinstance(it, str) and it.startswith("/")), *DOCUMENTS]

    def call(self, request: Request) -> Reply:
        """Return the response. The first call runs the start-up, because workers are forked."""
        self._is_busy = True
        try:
            return self._call(request)
        finally:
            self._is_busy = False
            if self._exit is not None:
                self.wind_down(self._exit)

    def named(self, error: BaseException, label: str) -> BaseException:
        """Return the error to report for an exception of the operation `label`."""
        return attribution.named(error, label, self._main, self._packages)

    def wind_down(self, exit_now: Callable[[], object]) -> None:
        """Run the shutdown and call `exit_now`, as soon as the current request has ended."""
        self._exit = exit_now
        if not self._is_busy:
            self._is_busy = True  # a second signal must not interrupt the shutdown
            try:
                self.close()
            finally:
                exit_now()

    def _call(self, request: Request) -> Reply:
        if self._gateway is None:
            application = self._application
            name = self.settings.app
            is_asgi = gateways.is_asgi(application)
            if is_asgi:
                self._gateway = gateways.Asgi(application, name)
            else:
                self._gateway = gateways.Wsgi(application)
            blocked_calls.observer.end_start()
        usual = logging.getLogRecordFactory()

        def make_record(*arguments: Any, **named: Any) -> logging.LogRecord:
            record = usual(*arguments, **named)
            error = record.exc_info[1] if isinstance(record.exc_info, tuple) else None
            if record.levelno >= logging.ERROR and isinstance(error, Exception):
                self.logged.append(error)
            return record

        self.logged.clear()
        logging.setLogRecordFactory(make_record)
        try:
            return self._gateway.call(request)
        finally:
            if logging.getLogRecordFactory() is make_record:
                logging.setLogRecordFactory(usual)

    def close(self) -> None:
        """Run the application's shutdown, and stop its backend."""
        gateway = self._gateway
        self._gateway = None
        if gateway is not None:
            gateway.close()
        if self._prerequisites is not None:
            self._prerequisites.stop()


def _imported(name: str) -> Any:
    module, _, path = name.partition(":")
    try:
        found: Any = importlib.import_module(module)
        for part in path.removesuffix("()").split("."):
            found = getattr(found, part)
        found = found() if path.endswith("()") else found
    except ModuleNotFoundError:
        raise
    except (Exception, SystemExit) as error:  # the user needs one line
        cause = " ".join(f"{type(error).__name__}: {error}".split())[:300]
        raise FarmError(
            f"{name} cannot be loaded ({cause}): check its name, and the environment that it needs"
        ) from error
    if not callable(found):
        raise FarmError(f"{name} is a {type(found).__name__}: name an ASGI or WSGI application")
    return found
