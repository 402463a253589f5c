"""Recognizes files and values that may be secret, and so must not enter a corpus."""

from __future__ import annotations

import pathlib
import re
from typing import Final

_WORD: Final = (
    r"passw(?:or)?d|passphrase|secret|credential|(?:api|access|private|signing|auth)[_-]?key"
    r"|(?:api|access|auth|refresh|bearer|session|github|slack)[_-]?token|authorization"
)
_NAME: Final = re.compile(rf"(?i){_WORD}|^(?:token|pwd)$|(?-i:_(?:TOKEN|KEY)$)")
_FILE: Final = re.compile(
    rf"(?i){_WORD}|(?:^|/)(?:id_(?:rsa|dsa|ecdsa|ed25519)|token\b|netrc|kubeconfig|cassettes/)"
    r"|\.(?:env|pem|key|p8|p12|pfx|jks|keystore|kdbx|gpg|ppk|tfstate|tfvars|har)(?:$|\.)"
)
_CONTENT: Final = re.compile(
    rb"PRIVATE KEY|\b(?:AKIA|ASIA)[0-9A-Z]{16}|\bAIza[\w-]{30}|\bAGE-SECRET-KEY-"
    rb"|\b(?:gh[opsur]_|github_pat_|glpat-|xox[abprs]-|[sr]k[-_]|pypi-|npm_|hf_)[\w-]{20}"
    rb"|\beyJ[\w-]{8,200}\.eyJ|\bBearer [\w.~+/-]{16}|://[^\s:/@]{0,64}:[^\s/@]{6,200}@"
    rb"""|(?i:%s|\btoken)\w{0,20}["']?[ \t]{0,9}[:=>][ \t]{0,9}["']?[^\s"'<]{6}""" % _WORD.encode()
)


def is_secret_name(name: str) -> bool:
    """Return whether a variable, key or parameter is named like a credential."""
    return bool(name) and _NAME.search(name) is not None


def is_secret_file(file: pathlib.PurePath) -> bool:
    """Return whether a file or its folder is named like a store of credentials."""
    return _FILE.search("/".join(file.parts[-2:])) is not None


def has_secret(data: bytes) -> bool:
    """Return whether data contains a private key, an access token or a password."""
    return _CONTENT.search(data) is not None
