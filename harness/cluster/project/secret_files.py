"""Recognizes the files that hold credentials, by their names and by their content."""

from __future__ import annotations

import pathlib
import re
from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.cluster.project.listing import patterns
from fuzzfarm.targets.support import masking, secret_spellings

_NAMES: Final = (
    *(".env", ".env.*", "*.env", ".envrc", "!.env/"),
    *(f"!*env.{kind}" for kind in ("example", "sample", "template", "dist")),
    *(".netrc", "_netrc", ".pypirc", ".npmrc", ".pgpass", ".my.cnf", ".htpasswd", ".boto"),
    *(".git-credentials", ".s3cfg", ".dockercfg", ".vault-token", ".terraformrc", "kubeconfig"),
    *(".ssh/", ".gnupg/", ".aws/", ".azure/", ".kube/", "**/.config/gcloud/", "**/.config/gh/"),
    *("**/.docker/config.json", "**/.cargo/credentials*", "auth.toml", "rclone.conf"),
    *("id_rsa", "id_dsa", "id_ecdsa", "id_ed25519", "*.key", "*.p12", "*.pfx", "*.jks", "*.ppk"),
    *("*.keystore", "*.kdbx", "*.tfstate", "*.tfstate.backup", "*.tfvars", "credentials.json"),
    *("client_secret*.json", "application_default_credentials.json", ".secrets"),
    *(f"{dot}secrets.{kind}" for dot in ("", ".") for kind in ("json", "toml", "yaml", "yml")),
)
_CONTENTS: Final = (
    # A parser of keys has the first line too, so the key's data must follow.
    (b"PRIVATE KEY", rb"-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----[\s\S]{0,200}?[\w+/]{40}"),
    (b"AGE-SECRET-KEY-1", rb"AGE-SECRET-KEY-1[A-Z0-9]{58}"),
    (b"aws_secret_access_key", rb"(?m)^aws_secret_access_key *= *[A-Za-z0-9+/]{40}\s*$"),
)
"""For each kind of key, a text that is quick to search for, and the pattern that confirms it."""


class Detector:
    """The rules for one run. `keys` are the files of the cluster's own TLS keys."""

    def __init__(self, keys: Iterable[pathlib.Path] = ()) -> None:
        self._names = patterns(_NAMES, "")
        self._masker = masking.current()
        self._values = {
            spelling.encode("utf-8", "surrogateescape"): name
            for name, texts in self._masker.secrets.items()
            for text in texts
            for spelling in secret_spellings.of(text)
        }
        self._keys = [key for it in keys if it.is_file() and (key := it.read_bytes().strip())]

    def known_secret(self, data: bytes) -> str:
        """Name the secret of this command that the data contains, or return an empty string."""
        if any(key in data for key in self._keys):
            return "the cluster's TLS key"
        for value, name in self._values.items():
            # The masker knows that a short secret counts only as a whole word.
            if value in data and (len(value) >= masking.WORD or self._is_masked(data, name)):
                return f"the value of {name}"
        return ""

    def likely_secret(self, names: Iterable[str], data: bytes) -> str:
        """Name the kind of secret that a file appears to hold, or return an empty string."""
        if any(self._names.match_file(name.lower()) for name in names):
            return "credentials"
        is_program = data.startswith(b"\x7fELF")  # TLS libraries contain keys for their self-tests
        if not is_program and any(text in data and re.search(it, data) for text, it in _CONTENTS):
            return "a private key"
        return ""

    def _is_masked(self, data: bytes, variable: str) -> bool:
        return any(it.variable == variable for it in self._masker.in_input(data))
