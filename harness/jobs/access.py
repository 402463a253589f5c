"""The policy that decides what the code of a job may reach.

The default is isolation. Anything more comes from an `Exemption` with its reason, from the
`Permissions` of a user's target, or from the user's settings.
"""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.discovery.own_code import has_isolation
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.discovery.server_subjects import ADDRESS, entry_of
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.permissions import Exemption, Permissions

ISOLATED: Final = Permissions(is_isolated=True)
ALLOWED_APPLICATION: Final = Exemption(
    code="an application in process, with an entry or `--yes`",
    reason="You have allowed it.",
)
AT_ADDRESS: Final = Exemption(
    code="a job on a server at an address",
    reason="The server's replicas may be on other machines.",
    network=True,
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
    network: bool | None = None
    tests: bool = False
    """Whether the project's Hypothesis tests are confined, too."""
    isolated: bool | None = None

    @property
    def lifts_isolation(self) -> bool:
        """Whether no code is isolated. Allowing the network implies that."""
        return self.isolated is False or bool(self.network)


def access_of(selected: Selected, settings: SandboxSettings, *, has_consent: bool) -> Permissions:
    """Return what a job may reach, apart from the paths in the setting `write`."""
    access = _declared(selected, settings, has_consent=has_consent)
    if has_isolation(selected.name):
        return dataclasses.replace(access, network=False, is_isolated=True)
    if settings.network or (settings.network is False and access is UNDECLARED_TARGET):
        access = dataclasses.replace(access, network=settings.network)
    if _is_at_address(selected):
        return dataclasses.replace(access, network=True, is_isolated=False)
    if settings.lifts_isolation:
        return dataclasses.replace(access, is_isolated=False)
    is_code = selected.is_users and not selected.command and not selected.subject.is_application
    if settings.isolated and is_code and not access.network:
        return dataclasses.replace(access, is_isolated=True)
    return access


def is_named_code(selected: Selected) -> bool:
    """Return whether a job calls code that was not written for fuzzing, such as a function."""
    return bool(selected.subject.of_target) or front_ends.of(selected.name).generates_calls


def _declared(selected: Selected, settings: SandboxSettings, *, has_consent: bool) -> Permissions:
    if engine_of(selected.check).capabilities.tests_project:
        return CONFINED_TESTS if settings.tests else TESTS
    declared = selected.check.permissions or selected.found.target.permissions
    if not (selected.found.built_in or selected.subject.kit):
        return declared or UNDECLARED_TARGET
    if selected.subject.is_application:
        return ALLOWED_APPLICATION if has_consent or _entry_allows(selected) else ISOLATED
    if _is_at_address(selected):
        return AT_ADDRESS
    if selected.subject.of_target:  # a store may turn out to be the client of a real server
        return ISOLATED
    return declared if isinstance(declared, Exemption) else ISOLATED


def _entry_allows(selected: Selected) -> bool:
    """Return whether an application has an entry that lets it reach the user's servers.

    With a backend or a setup it stays isolated, in case it ignores the address that it is given.
    """
    name = selected.subject_name.partition("://")[2]
    entries = [entry for entry in attached_servers.entries().values() if entry.app == name]
    if any(entry.isolated or entry.backend or entry.setup for entry in entries):
        return False
    return bool(entries)


def _is_at_address(selected: Selected) -> bool:
    server = entry_of(selected.subject)
    return selected.subject.argument == ADDRESS or bool(server and server.address)
