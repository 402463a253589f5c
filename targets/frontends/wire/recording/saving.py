"""Writes recorded sequences into a seeds folder, without the secrets that they contain."""

from __future__ import annotations

import dataclasses
import hashlib
import pathlib
from collections.abc import Iterable

from fuzzfarm.targets.frontends.wire.recording.transcripts import (
    MOST_MESSAGE_BYTES,
    MOST_REPLY_BYTES,
)
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.toolkit.wire import dialogs
from fuzzfarm.targets.toolkit.wire.dialogs import PASSWORD, SEND, Dialog, Message


@dataclasses.dataclass(slots=True)
class Saved:
    """The result of saving a recording."""

    new: int = 0
    known: int = 0
    """The number of seeds that the folder already had."""
    has_password: bool = False
    masked: set[str] = dataclasses.field(default_factory=set)
    """The variables whose values were overwritten with asterisks."""


def save(seeds: Iterable[Dialog], folder: pathlib.Path, password: bytes) -> Saved:
    """Write each sequence into a file that is named after its content."""
    saved = Saved()
    for seed in seeds:
        data = dialogs.write(_cleaned(message, password, saved) for message in seed)
        path = folder / f"{hashlib.sha256(data).hexdigest()[:16]}.jsonl"
        if path.exists():
            saved.known += 1
            continue
        folder.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        saved.new += 1
    return saved


def _cleaned(message: Message, password: bytes, saved: Saved) -> Message:
    data = message.data
    if password and password in data:
        data, saved.has_password = data.replace(password, PASSWORD), True
    found = masking.current().in_input(data)
    saved.masked.update(one.variable for one in found)
    limit = MOST_MESSAGE_BYTES if message.direction == SEND else MOST_REPLY_BYTES
    return dataclasses.replace(message, data=masking.blanked(data, masking.spans(found))[:limit])
