"""Lists the released versions of a package on the package indexes that uv would install from."""

from __future__ import annotations

import logging
import os
import pathlib
import shlex
import subprocess
from typing import TYPE_CHECKING, cast

from packaging.version import Version

from fuzzfarm.harness.jobs import indexes
from fuzzfarm.harness.support.extras import needed
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.uv_program import uv

if TYPE_CHECKING:
    import httpx2

ASK_TIMEOUT_S = deadlines.scaled(60.0)


def released(package: str) -> tuple[Version, ...]:
    """Return the versions that have a file for this Python and were not yanked, oldest first.

    Pre-releases are included. Raise MissingError if the index cannot be read or lists no version.
    """
    return tuple(sorted({Version(text) for text in _listed(package)}))


def _listed(package: str) -> set[str]:
    with needed("triage", "triage bisect"):
        import httpx2

    here = pathlib.Path.cwd()
    environ = indexes.variables(here, [package])
    own = indexes.only(here, package)
    try:
        addresses, links = sources(_configured(environ))
    except subprocess.TimeoutExpired:
        raise MissingError(
            f"uv did not list its package indexes in {ASK_TIMEOUT_S:.0f} s: try again"
        ) from None
    addresses = [*addresses[1:], *addresses[:1]] if own is None else [own.url]  # uv's order
    if not addresses and not links:
        raise MissingError(
            f"uv is configured without a package index, so no versions of {package} are known: "
            "unset UV_NO_INDEX, or search revisions of a checkout with --git PATH"
        )
    output = _LastWarning()
    logger = logging.getLogger("unearth")
    logger.addHandler(output)
    propagate = logger.propagate
    logger.propagate = False
    try:
        found = _searched(package, [indexes.with_login(url, environ) for url in addresses], links)
    except (httpx2.HTTPError, OSError, ValueError) as error:
        raise MissingError(
            f"the released versions of {package} cannot be listed: {_redacted(str(error))}: "
            "try again, or check uv's package index settings"
        ) from error
    finally:
        logger.removeHandler(output)
        logger.propagate = propagate
    if not found:
        reason = f" ({_redacted(output.last)})" if output.last else ""
        raise MissingError(
            f"no released versions of {package} are known{reason}: check that it is on the "
            "package index that uv uses, or search a checkout with --git PATH"
        )
    return found


def _searched(package: str, addresses: list[str], links: list[str]) -> set[str]:
    """Return the versions on the first index that has the package, and those at the find-links.

    Raise MissingError if an earlier index rejects the login, because uv would stop there too.
    """
    from unearth import PackageFinder
    from unearth.auth import MultiDomainBasicAuth
    from unearth.fetchers import Fetcher, PyPIClient

    found: set[str] = set()
    in_all = os.environ.get("UV_INDEX_STRATEGY", "first-index") != "first-index"
    for at, address in enumerate(addresses or [""]):
        refused: list[int] = []

        def note(response: httpx2.Response, refused: list[int] = refused) -> None:
            refused += [response.status_code] if response.status_code in (401, 403) else []

        # Never prompt for a login: the command may run unattended.
        login = MultiDomainBasicAuth(prompting=False, index_urls=[address] if address else [])
        with PyPIClient(auth=login, event_hooks={"response": [note]}) as client:
            finder = PackageFinder(
                cast(Fetcher, client),
                index_urls=[address] if address else [],
                find_links=[] if at else links,
            )
            items = finder.find_all_packages(package)
        found |= {item.version for item in items if item.version}
        if found and not in_all:
            break
        if refused and not items:
            raise MissingError(_login_error(address, refused[-1]))
    return found


def _login_error(address: str, status: int) -> str:
    """Return the error message for an index that rejects the login or requires one."""
    return (
        f"the package index {_redacted(address)} requires a login, or rejects the configured one "
        f"(HTTP {status}): set UV_INDEX_NAME_USERNAME and UV_INDEX_NAME_PASSWORD for the index "
        "called NAME, or add its host to ~/.netrc"
    )


class _LastWarning(logging.Handler):
    """A log handler that keeps the last warning, which explains why no version was found."""

    last = ""

    def emit(self, record: logging.LogRecord) -> None:
        if record.levelno >= logging.WARNING:
            self.last = record.getMessage()


def _configured(environ: dict[str, str]) -> str:
    """Return uv's index settings, as the lines of a requirements file."""
    command = ["pip", "compile", "--quiet", "--no-header", "--no-deps"]
    command += ["--emit-index-url", "--emit-find-links", "-"]
    # The project's settings are already in the environment variables.
    done = uv(command, ASK_TIMEOUT_S, folder="/", environment=environ)
    if done.returncode != 0:
        output = _redacted(done.stderr.strip().replace("\n", ": "))
        raise MissingError(f"uv could not list its package indexes: {output}: correct its settings")
    return done.stdout


def sources(lines: str) -> tuple[list[str], list[str]]:
    """Parse uv's index settings into index URLs (the default first) and find-links URLs.

    uv's output does not reflect `UV_NO_INDEX`, so this function applies that variable itself.
    """
    found: list[str] = []
    links: list[str] = []
    for line in lines.splitlines():
        option, _, value = line.strip().partition(" ")
        if option in ("--index-url", "--extra-index-url"):
            found.append(value.strip())
        elif option in ("--find-links", "-f"):
            links += [_as_url(item) for item in shlex.split(value)]
    if os.environ.get("UV_NO_INDEX", "").lower() in ("1", "true", "yes", "on"):
        found.clear()
    return found, links


def _as_url(text: str) -> str:
    return text if "://" in text else pathlib.Path(text).expanduser().absolute().as_uri()


def _redacted(text: str) -> str:
    """Return the text with the login removed from every URL in it."""
    words = (
        f"{word[: word.index('://') + 3]}…{word[word.rindex('@') :]}"
        if "://" in word and "@" in word
        else word
        for word in text.split()
    )
    return " ".join(words)
