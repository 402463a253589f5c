"""Encrypts files to the repository owner's public keys, in the age format."""

from __future__ import annotations

import io
import pathlib
import tarfile
from typing import Any

from fuzzfarm.harness.support.extras import needed
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.support.errors import FarmError


class PublicKeys:
    """The age or SSH public keys in the input `public-key`, one on each line.

    The constructor raises FarmError for a malformed key. Its message never repeats the text, which
    may be a private key.
    """

    def __init__(self, text: str) -> None:
        if "AGE-SECRET-KEY-" in text.upper() or "PRIVATE KEY" in text:
            raise FarmError(
                "the public-key input contains a private key: treat that key as leaked, create a "
                "new one with age-keygen, and give the line that starts with age1"
            )
        lines = enumerate(map(str.strip, text.splitlines()), 1)
        self._recipients = [_parse(line, at) for at, line in lines if line and line[0] != "#"]
        if text.strip() and not self._recipients:
            raise _malformed(1)

    def __bool__(self) -> bool:
        return bool(self._recipients)

    def write(self, path: pathlib.Path, data: bytes) -> None:
        """Write `data` to a file that the holder of any of the private keys can decrypt."""
        import pyrage

        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomic(path, pyrage.encrypt(data, self._recipients), durable=False)

    def write_folder(self, path: pathlib.Path, folder: pathlib.Path) -> None:
        """Write a folder as an encrypted tar archive."""
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w") as archive:
            archive.add(folder, folder.name)
        self.write(path, data.getvalue())


def _parse(line: str, number: int) -> Any:
    with needed("age", "the public-key input"):
        import pyrage

    kind = pyrage.ssh if line.startswith("ssh-") else pyrage.x25519
    try:
        return kind.Recipient.from_str(line)
    except pyrage.RecipientError:
        raise _malformed(number) from None


def _malformed(number: int) -> FarmError:
    return FarmError(
        f"line {number} of the public-key input is not an age public key: give the line that "
        "`age-keygen -y KEY-FILE` prints, which starts with age1"
    )
