"""The policy that decides what the code of a job may reach.

The default is isolation: a job reaches the servers that it starts, and those at the addresses in
its entry. Anything more comes from an `Exemption` with its reason, from the `Permissions` of a
user's target, or from the user's settings.
"""

from __future__ import annotations

import dataclasses
import urllib.parse
from typing import Final

from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.own_code import has_isolation
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.discovery.server_subjects import ADDRESS, entry_of
from fuzzfarm.targets.toolkit.kinds import spelled
from fuzzfarm.targets.toolkit.permissions import Exemption, Permissions
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

ISOLATED: Final = Permissions(is_isolated=True)
ALLOWED_APPLICATION: Final = Exemption(
    code="an application in process, with `--yes`",
    reason="You have allowed it.",
)
UNDECLARED_TARGET: Final = Exemption(
    code="your targets without `Permissions`",
    reason="You wrote them for fuzzing, and their needs are unknown.",
    network=True,
    system_folders=True,
)
TESTS: Final = Exemption(
    code="Hypothesis tests",
    reason="Their fixtures must work as under pytest.",
    write=("/",),
    network=True,
)
CONFINED_TESTS: Final = Exemption(
    code="Hypothesis tests, with `tests = true`",
    reason="Their fixtures may use a test database.",
)


@dataclasses.dataclass(frozen=True, slots=True)
class SandboxSettings:
    """The table `[tool.fuzzfarm.sandbox]`. None stands for a key that is not set."""

    write: tuple[str, ...] = ()
    connect: tuple[str, ...] = ()
    """The servers that all code may reach, each as `HOST:PORT` or as a Unix socket's path."""
    network: bool | None = None
    tests: bool = False
    """Whether the project's Hypothesis tests are confined, too."""
    isolated: bool | None = None

    @property
    def lifts_isolation(self) -> bool:
        """Whether no code is isolated. Allowing the network implies that."""
        return self.isolated is False or bool(self.network)


def access_of(selected: Selected, settings: SandboxSettings, *, has_consent: bool) -> Permissions:
    """Return what a job may reach, apart from its `addresses_of` and the setting `write`."""
    access = _declared(selected, settings, has_consent=has_consent)
    if ignores_settings(selected):
        return dataclasses.replace(access, network=False, is_isolated=True)
    if settings.network or (settings.network is False and access is UNDECLARED_TARGET):
        access = dataclasses.replace(access, network=settings.network)
    if settings.lifts_isolation:
        return dataclasses.replace(access, is_isolated=False)
    is_code = selected.is_users and not selected.command and not selected.subject.is_application
    if settings.isolated and is_code and not access.network:
        return dataclasses.replace(access, is_isolated=True)
    return access


def ignores_settings(selected: Selected) -> bool:
    """Return whether a job has the option `isolated`, which no setting of the sandbox overrides."""
    entry = entry_of(selected.subject)
    return has_isolation(selected.name) or bool(entry and entry.isolated)


def addresses_of(selected: Selected, settings: SandboxSettings) -> list[str]:
    """Return the addresses of the user's own servers that a job may reach.

    An address in an entry's command or environment does not count. It may be that of a server
    whose data the user wants to keep, as it is in a proxy's usual configuration.
    """
    found = [] if ignores_settings(selected) else [*settings.connect]
    entry = entry_of(selected.subject)
    if selected.subject.argument == ADDRESS:
        found.append(spelled(selected.subject_name).argument)
        entry = entry or attached_servers.at(found[-1], selected.found.name)
    if entry is not None:
        found += [entry.address, entry.primary, *entry.replicas, _metrics_address(entry)]
    return [address for address in found if address]


def has_servers(selected: Selected) -> bool:
    """Return whether a job's checks may be clients of servers, which start and die meanwhile."""
    subject = selected.subject
    if subject.is_application or subject.of_target:
        return False
    is_built_in = selected.found.built_in and not selected.is_users
    return is_built_in or bool(selected.entry) or subject.argument == ADDRESS


def _metrics_address(entry: ServerSettings) -> str:
    statistics = entry.scenarios.get("statistics")
    url = statistics.get("metrics", "") if isinstance(statistics, dict) else ""
    try:
        parts = urllib.parse.urlsplit(str(url))
        return f"{parts.hostname}:{parts.port or 80}" if parts.hostname else ""
    except ValueError:  # the port is a placeholder, or the suite reports the mistake
        return ""


def _declared(selected: Selected, settings: SandboxSettings, *, has_consent: bool) -> Permissions:
    if engine_of(selected.check).capabilities.tests_project:
        return CONFINED_TESTS if settings.tests else TESTS
    declared = selected.check.permissions or selected.found.target.permissions
    if not (selected.found.built_in or selected.subject.kit):
        return declared or UNDECLARED_TARGET
    if selected.subject.is_application:
        return ALLOWED_APPLICATION if has_consent else ISOLATED
    if selected.subject.of_target:  # a store may turn out to be the client of a real server
        return ISOLATED
    return declared if isinstance(declared, Exemption) else ISOLATED
