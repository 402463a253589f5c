"""Recognizes credentials by the name of a variable or a file, and by content.

Masking, the collection of seeds and the files that are sent to nodes all use these rules. A caller
that loses little by a false alarm passes `wary=True`, which adds the rules that only guess.
"""

from __future__ import annotations

import enum
import fnmatch
import functools
import os
import re
import urllib.parse
from collections.abc import Iterator
from typing import Final

SHORTEST: Final = 6
"""The minimum length of a value that is a secret because of its name."""

_CLEAR_WORDS: Final = (
    r"PASSW(?:OR)?DS?|PASSPHRASE|SECRETS?|CREDENTIALS?|AUTHORIZATION|REQUIREPASS|MASTERAUTH"
    r"|(?:API|ACCESS|SECRET|PRIVATE|SIGNING|AUTH)[_-]?KEY"
    r"|(?:API|ACCESS|AUTH|REFRESH|BEARER|SESSION|GITHUB|SLACK)[_-]?TOKEN"
)
"""The words that name a credential wherever they appear."""
_VARIABLE: Final = (
    rf"(?:{_CLEAR_WORDS}|TOKENS?|WEBHOOK"
    r"|(?<![A-Z])(?:KEYS?|PASS|PWD?|AUTH|BEARER|COOKIE|CREDS|JWT|PAT|SALT))(?![A-Z])"
)
"""The names of credentials among variables and options. In code, a `key` is rarely secret."""
_ABOUT_A_CREDENTIAL: Final = (
    r"^PWD$|PUBLIC_?KEY|^GIT_CONFIG_KEY_|(?:CACHE|SORT|PARTITION|PRIMARY)_KEY|^(?:NO|SKIP)_"
    r"|_(?:FILE|PATH|DIR|SOCK|SOCKET|NAME|USER|USERNAME|HOST|PORT|TYPE|METHOD|MODE|BACKEND"
    r"|PROVIDER|ALGORITHM|TIMEOUT|TTL|LENGTH|LIMIT|SCHEME|PREFIX|FIELD|FORMAT|DOMAIN|ISSUER"
    r"|AUDIENCE|SAMESITE|PLUGIN|POLICY|ENCRYPTION|EXPIRY|LIFETIME|ENABLED|REQUIRED)$"
)
_ORDINARY: Final = (
    r"(?i)enabled?|disabled?|default|required|optional|unknown|undefined|always|secret|password"
    r"|change[_-]?me|example|testing|postgres(?:ql)?|mariadb|localhost|[\d.]{1,7}|development"
    r"|production|staging|bearer|digest|session|cookie|header|authorization|username|public"
    r"|private|internal|external|anonymous|database|server|client|secure|insecure|simple|normal"
    r"|strict|string|sample|placeholder|redacted|rabbitmq|mongodb|docker|django|python|master"
    r"|failed|failure|return|import|module|invalid|exception|traceback|message|object|number"
    r"|result|request|response|headers|cookies|warning|verbose|parser|account|service|system"
    r"|administrator|[x*.]+|your[_ -].*|<[\w -]+>|%\(\w+\)s|\$[A-Z_]+|.*\{[a-z_]+\}.*|\$\{.*\}"
)
"""Common words, small numbers, and placeholders for a value."""
_LOGIN: Final = r"://([^\s:/@]*)(?::([^\s/]+|[^\s@]*[^\s@\d/][^\s@]*))?@"
_PARAMETER: Final = (
    r"(?i)(?:password|passwd|pwd|secret|token|api_?key|accountkey|\bsig)=([^\s&;'\"]+)"
)

_KEYS: Final = {
    # A parser of keys has the first line too, so the key's data must follow.
    "PRIVATE KEY": r"-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----[\s\S]{0,200}?([\w+/]{40}[\w+/=\s]*)",
    "AGE-SECRET-KEY-1": r"(AGE-SECRET-KEY-1[A-Z0-9]{58})",
    "aws_secret_access_key": r"(?m)^aws_secret_access_key *= *([A-Za-z0-9+/]{40})\s*$",
}
"""For each kind of key, a text that is quick to search for, and the pattern that confirms it."""
_TOKENS: Final = {
    **{f"gh{kind}_": r"[A-Za-z0-9]{20,}" for kind in "opsur"},
    **{f"xox{kind}-": r"\d[\w-]{20,}" for kind in "abprs"},
    **dict.fromkeys(("github_pat_", "glpat-", "sk-ant-", "sk-proj-", "pypi-AgE"), r"[\w-]{20,}"),
    **dict.fromkeys(("sk_live_", "rk_live_"), r"[A-Za-z0-9]{20,}"),
    **dict.fromkeys(("sk-", "npm_", "hf_"), r"[A-Za-z0-9]{32,}"),
    **dict.fromkeys(("AKIA", "ASIA"), r"[0-9A-Z]{16}\b(?<!EXAMPLE)"),
    "AIza": r"[\w-]{35}\b",
}
"""The prefix of each kind of access token, and the pattern of the rest."""
WELL_KNOWN: Final = (
    r"(?<![A-Za-z0-9])(?:sk-ant-api\d\d-|[sr]k_test_|whsec_|AGE-SECRET-KEY-1|MII\w|eyJ[\w-]*\.(?=eyJ)"
    rf"|(?i:bearer|basic|token) |[a-z+]+://|{'|'.join(sorted(_TOKENS, key=len, reverse=True))})"
)
"""The beginnings that many secrets have in common."""
_GUESSED_CONTENT: Final = (
    r"PRIVATE KEY|\bAGE-SECRET-KEY-|\b(?:[sr]k[-_]|pypi-|npm_|hf_|gh[opsur]_|xox[abprs]-)[\w-]{20}"
    r"|\beyJ[\w-]{8,200}\.eyJ|\bBearer [\w.~+/-]{16}|://[^\s:/@]{0,64}:[^\s/@]{6,200}@"
    rf"""|(?i:{_CLEAR_WORDS}|\btoken)"""
    r"""\w{0,20}["']?[ \t]{0,9}[:=>][ \t]{0,9}["']?[^\s"'<]{6}"""
)

_FILES: Final = (
    ".netrc", "_netrc", ".pypirc", ".npmrc", ".pgpass", ".my.cnf", ".htpasswd", ".boto",
    ".git-credentials", ".s3cfg", ".dockercfg", ".vault-token", ".terraformrc", "kubeconfig",
    ".ssh/*", ".gnupg/*", ".aws/*", ".azure/*", ".kube/*", ".config/gcloud/*", ".config/gh/*",
    ".docker/config.json", ".cargo/credentials*", "auth.toml", "rclone.conf", "*.har",
    "id_rsa", "id_dsa", "id_ecdsa", "id_ed25519", "*.key", "*.p12", "*.pfx", "*.jks", "*.ppk",
    "*.keystore", "*.kdbx", "*.tfstate", "*.tfstate.backup", "*.tfvars", "credentials.json",
    "client_secret*.json", "application_default_credentials.json", ".secrets", ".secrets/*",
    *(f"{dot}secrets.{kind}" for dot in ("", ".") for kind in ("json", "toml", "yaml", "yml")),
)  # fmt: skip
_GUESSED_FILE: Final = (
    rf"(?i){_CLEAR_WORDS}|(?:^|/)(?:id_(?:rsa|dsa|ecdsa|ed25519)|token\b|netrc|kubeconfig)"
    r"|(?:^|/)cassettes/"
    r"|\.(?:env|pem|key|p8|p12|pfx|jks|keystore|kdbx|gpg|ppk|tfstate|tfvars|har)(?:$|\.)"
)
_TEMPLATES: Final = frozenset(("example", "sample", "template", "dist", "tpl", "tmpl", "j2"))

FIELD_WORDS: Final = (
    "pass",
    "pw",
    "secret",
    "cred",
    "auth",
    "token",
    "key",
    "cookie",
    "bearer",
    "jwt",
    "salt",
    "session",
    "webhook",
    "signature",
)
"""The words of which the name of any credential-like field contains one."""
_FIELD_END: Final = r"S?(?:_?(?:HASH|DIGEST|VALUE|PLAIN|RAW|HEX|B64|BASE|CONFIRM\w*|\d+))*_*$"
_NO_VALUE: Final = (
    r"(?i)none|null|nil|true|false|undefined|[\s*.…]*|\W{1,3}|\$\{?[a-z_]+\d?\}?|<[\w -]+>"
    r"|%\(\w+\)s|\{\w*\}|[:?]\w*|%s|required|missing|invalid|incorrect|string"
)
_MESSAGE: Final = (
    r"(?i)\b(?:required|must|invalid|incorrect|missing|blank|expected|should|cannot|not|expired"
    r"|wrong|already|characters|too (?:short|long|common|weak))\b"
)
"""The words of a validation message, which servers send under the name of its field."""


class Suspicion(enum.IntEnum):
    """How strongly the name of a field suggests that its value is a credential."""

    NONE = 0
    POSSIBLE = 1
    """A name such as `key`, whose value counts only if it looks random."""
    LIKELY = 2
    """A name such as `token`, whose value counts unless a parser could mean it."""
    CLEAR = 3


@functools.lru_cache(maxsize=1 << 14)
def suspicion_of(name: str) -> Suspicion:
    """Return the suspicion for the name of a field, a column or a header.

    >>> [suspicion_of(name).name for name in ("apiToken", "token", "key", "KeyError")]
    ['CLEAR', 'LIKELY', 'POSSIBLE', 'NONE']
    """
    if not any(word in name.lower() for word in FIELD_WORDS):
        return Suspicion.NONE
    words = re.sub(r"(?<=[a-z])(?=[A-Z])|[.-]", "_", name).upper()
    if re.search(r"SESSION(?:_?ID|_KEY)?$|^PWD$", words):
        return Suspicion.LIKELY
    if words.endswith("SIGNATURE"):
        return Suspicion.POSSIBLE
    if not is_secret_variable(name) or words.endswith(("ERROR", "EXCEPTION", "WARNING")):
        return Suspicion.NONE
    if re.search(rf"(?:{_CLEAR_WORDS}){_FIELD_END}", words):
        return Suspicion.CLEAR
    is_key = re.search(r"(?<!ENCRYPTION_)(?<!LICENSE_)(?<!MASTER_)(?<!APP_)KEYS?$", words)
    if re.search(_VARIABLE + _FIELD_END, words) and not is_key:
        return Suspicion.LIKELY
    return Suspicion.POSSIBLE


def is_credential(value: str, suspicion: Suspicion) -> bool:
    """Return whether a field's value is to be hidden, given the suspicion for its name."""
    if not suspicion or re.fullmatch(_NO_VALUE, value):
        return False
    if suspicion == Suspicion.POSSIBLE:
        return " " not in value and bool(keys_in(value))
    if suspicion == Suspicion.CLEAR:
        is_variable = value.replace("_", "").isalpha() and is_secret_identifier(value)
        is_message = " " in value and re.search(_MESSAGE, value)
        return not (is_message or (is_variable and value.islower() and value.count("_") < 2))
    is_word = re.fullmatch(r"[A-Za-z_.:]{0,15}|(?:[A-Z][a-z]+|[A-Z]+_|\.)++[A-Z]*:?|\W+", value)
    return len(value) >= 8 and " " not in value and not is_word and not is_ordinary(value)


def keys_in(text: str) -> list[str]:
    """Return the parts of a text that look like random keys.

    >>> keys_in("2031-05-06T07:08 utf8mb4_0900_ai_ci https://host/hooks/4f9a1c77e2b0")
    ['4f9a1c77e2b0']
    """
    changes = r"[A-Za-z](?=\d)|\d(?=[A-Za-z])|[a-z](?=[A-Z][a-z]?[A-Z\d])"
    words = re.findall(r"[\w+-]{12,}", text, re.ASCII)
    return [word for word in words if len(re.findall(changes, word)) >= 4]


def is_secret_variable(name: str) -> bool:
    """Return whether an environment variable, an option or a header is named like a credential.

    >>> [is_secret_variable(it) for it in ("X-Api-Key", "adminToken", "--token-file", "MONKEY")]
    [True, True, False, False]
    """
    name = name.lstrip("-").replace("-", "_").replace(".", "_")
    words = name if name.isupper() else re.sub(r"(?<=[a-z])(?=[A-Z][a-z])", "_", name).upper()
    is_named = re.search(_VARIABLE, words) or re.search(_VARIABLE, name.upper())
    return bool(is_named) and not re.search(_ABOUT_A_CREDENTIAL, words)


@functools.lru_cache(maxsize=4096)
def is_secret_identifier(name: str) -> bool:
    """Return whether a name in source code, such as that of a parameter, suggests a credential."""
    if re.search(rf"(?i){_CLEAR_WORDS}|^(?:token|pwd)$", name):
        return True
    return name.isupper() and "_" in name and not name.endswith("S") and is_secret_variable(name)


def is_dotenv(name: str) -> bool:
    """Return whether a file's name is that of a `.env` file other than a template.

    >>> [is_dotenv(it) for it in (".env.local", "prod.env", ".env.example", "os.env.py")]
    [True, True, False, False]
    """
    name = name.lower()
    is_named = name.startswith((".env.", ".env-", ".env_")) or name.endswith(
        (".env", ".envrc", ".flaskenv")
    )
    return is_named and _TEMPLATES.isdisjoint(re.split(r"[._-]", name))


def is_secret_file(path: str, *, wary: bool = False) -> bool:
    """Return whether a file or a folder in its path is named like a store of credentials."""
    parts = path.lower().split("/")
    if is_dotenv(parts[-1]) or _file_pattern().match("/" + "/".join(parts)):
        return True
    return wary and re.search(_GUESSED_FILE, "/".join(parts[-2:])) is not None


@functools.cache
def _file_pattern() -> re.Pattern[str]:
    return re.compile("|".join(fnmatch.translate(f"*/{name}") for name in _FILES))


def kind_in(data: bytes, *, wary: bool = False, with_urls: bool = True) -> str:
    """Name the kind of secret that the content of a file has, or return an empty string."""
    text = data.decode("latin-1")
    if any(_keys(text)):
        return "a private key"
    if any(_tokens(text)):
        return "an access token"
    if with_urls and "://" in text:
        passwords = re.findall(r"://([^\s:/@]{0,64}):([^\s/@\"'\\]{1,200})@", text)
        if any(not _is_weak(user, password) for user, password in passwords):
            return "a URL with a password"
    return "a credential" if wary and re.search(_GUESSED_CONTENT, text, re.ASCII) else ""


def embedded(value: str) -> Iterator[str]:
    """Yield a value's keys and tokens, and the passwords in its URLs and connection strings."""
    for user, password in re.findall(_LOGIN, value) if "://" in value else ():
        if not password:
            yield from [user] if len(user) >= 16 else []  # a token used as the user name
        elif not _is_weak(user, password):
            yield from (password, urllib.parse.unquote(password))
        elif "{" not in password:  # the word alone is too common to be masked everywhere
            yield f"{user}:{password}@"
    if "=" in value:
        for text in re.findall(_PARAMETER, value):
            if not is_ordinary(text):
                yield from (text, urllib.parse.unquote(text))
    yield from _keys(value)
    yield from _tokens(value)


def is_ordinary(value: str) -> bool:
    """Return whether a value is no secret whatever its name is: short, common or a path."""
    return is_common(value) or _is_path(value)


def is_common(value: str) -> bool:
    """Return whether a value is short, a common word, a small number or a placeholder."""
    return len(value) < SHORTEST or re.fullmatch(_ORDINARY, value) is not None


def _is_weak(user: str, password: str) -> bool:
    return is_ordinary(password.strip("[]")) or (password == user and user.isalpha())


def _is_path(value: str) -> bool:
    """Return whether the value names a file. A random key may begin with a slash, too."""
    if re.fullmatch(r"[\w./-]+\.(?:pem|key|crt|json|txt|toml|ya?ml|conf|py|js|sh)", value):
        return True
    if "/" not in value:
        return False
    top = "/".join(value.split("/")[:2])
    return value.startswith(("~/", "./", "../")) or (top != "/" and os.path.lexists(top))


def _keys(text: str) -> Iterator[str]:
    for mark, pattern in _KEYS.items():
        yield from map(str.strip, re.findall(pattern, text, re.ASCII)) if mark in text else ()


def _tokens(text: str) -> Iterator[str]:
    for prefix, rest in _TOKENS.items():
        if prefix in text:
            found = re.findall(rf"{prefix}(?<![A-Za-z0-9]{prefix}){rest}", text, re.ASCII)
            # Documentation shows tokens such as `ghp_xxxx...`.
            yield from (token for token in found if len(set(token[len(prefix) :])) > 2)
