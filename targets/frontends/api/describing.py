"""Checks the entry of a user's API before any job starts."""

from __future__ import annotations

import dataclasses
import pathlib

from fuzzfarm.targets.discovery import attached_servers, patterns, requirements, server_subjects
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.frontends.api import SCHEMATHESIS, TARGET, documents, logins, transport
from fuzzfarm.targets.frontends.pyfunction import names
from fuzzfarm.targets.support import install_advice, user_code
from fuzzfarm.targets.support.errors import FarmError, MissingExtraError
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.toolkit import injection
from fuzzfarm.targets.toolkit.kinds import Described, Inputs, Subject
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

_NOT_IN_IDS = frozenset(("docs", "setup", FARM))
"""The names that crash IDs do not count as an application's own code."""


def describe(name: str) -> Subject:
    """Return the subject for an entry. Raise FarmError if its settings cannot work."""
    entry = server_subjects.entry_named(name)
    if entry.address:
        patterns.parse(f"api@tcp://{entry.address}")  # rejects every host but loopback
    subject = server_subjects.described(TARGET.subjects["server"], name)
    return dataclasses.replace(subject, inputs=_checked_inputs(entry, name))


def application_entry(name: str) -> ServerSettings:
    """Return the settings for `MODULE:APP`: those of its entry, or else the defaults."""
    usual = ServerSettings(name, "api", project=str(user_code.project_root()), app=name)
    return next((it for it in attached_servers.entries().values() if it.app == name), usual)


def describe_application(name: str) -> Subject:
    """Return the subject for `MODULE:APP`. Raise FarmError if it does not exist."""
    parsed, entry = names.parse(name.removesuffix("()")), application_entry(name)
    folders = locating.search_folders()
    module = parsed and locating.find(parsed.module, folders)
    if not module:
        raise FarmError(f"the application {name} was not found: write MODULE:APP, as for uvicorn")
    own = (locating.package_of(module.name, folders), *_neighbours(module), *entry.instrument)
    described = Described(
        project=names.canonical(module.name.partition(".")[0]),
        settings={"application": dataclasses.asdict(entry)},
        limits=injection.limits_of({"no-detect": entry.no_detect}),
        folders=tuple(it for it in folders if pathlib.Path(it).is_dir()),
        identity=name,
    )
    return dataclasses.replace(
        TARGET.subjects[server_subjects.APPLICATION],
        summary=f"the application {name}",
        instrument=tuple(dict.fromkeys(own)),
        inputs=_checked_inputs(entry, user_code.corpus_name(name, name)),
        describe=None,
        described=described,
    )


def _neighbours(module: locating.Module) -> list[str]:
    """Return the other modules in the application's folder, as Django's apps usually are."""
    if not module.folder:
        return []
    found = set[str]()
    for package in Inventory(pathlib.Path(module.folder)).code:
        top = package.import_root / package.name.partition(".")[0]
        found.add(top.name)
        if top.name == "apps":  # the settings may put this folder on the search path
            found.update(file.parent.name for file in top.glob("*/*.py"))
        if package.import_root != pathlib.Path(module.folder):
            found.add(package.import_root.name)
    # A folder that an installed package hides is never imported.
    modules = {
        it: locating.find(it, [module.folder]) for it in found - _NOT_IN_IDS if it.isidentifier()
    }
    return sorted(name for name, it in modules.items() if it is None or it.folder)


def _checked_inputs(entry: ServerSettings, name: str) -> Inputs:
    documents.check_settings(entry)
    transport.check_settings(entry)
    logins.login_of(entry)
    if requirements.check_requirements(TARGET.subjects["reference"]):
        command = install_advice.for_extra("api")
        raise MissingExtraError(f"target api needs {SCHEMATHESIS}: {command}", "api")
    check = TARGET.checks["requests"].inputs(TARGET.subjects["reference"])
    return Inputs(name, None, check.strategy, check.tokens, f"seeds-{name}", None)
