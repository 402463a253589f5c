"""Completes the subject `server://NAME` in the supervisor."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.discovery import server_subjects
from fuzzfarm.targets.path import TARGET
from fuzzfarm.targets.path.inputs import site
from fuzzfarm.targets.toolkit.kinds import Subject


def described(name: str) -> Subject:
    """Return the subject for an entry, with a test site if the farm starts the server.

    A worker's folders are closed to other users, and a server such as nginx reads its files as
    another user. The supervisor therefore creates the site, which the workers only read.
    """
    subject = server_subjects.described(TARGET.subjects[server_subjects.SUBJECT], name)
    if subject.described is None or not server_subjects.entry_named(name).command:
        return subject
    settings = {**subject.described.settings, "site": str(site.make_public().base)}
    facts = dataclasses.replace(subject.described, settings=settings)
    return dataclasses.replace(subject, described=facts)
