"""Which values count as secrets, and that each spelling of one is masked."""

from __future__ import annotations

import base64
import html
import json
import pathlib
import urllib.parse
from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets import credentials
from fuzzfarm.targets.support.secrets.credentials import Settings
from fuzzfarm.targets.support.secrets.masking import Masker

VALUE = "dummy-Qx7Lr2Vn8Zk4Wj9Hs3Tb6"
ODD = "Qx7'Lr\"2/Vn\\8 Zü+k&4"


def masker(*secrets: str) -> Masker:
    return Masker({"TOKEN": secrets})


@pytest.mark.parametrize(
    "name",
    [
        "AWS_SECRET_ACCESS_KEY",
        "GITHUB_TOKEN",
        "PGPASSWORD",
        "MYSQL_PWD",
        "DB_PASS",
        "OPENAI_API_KEY",
        "npm_config__authToken",
        "REDISCLI_AUTH",
        "GH_PAT",
        "APIKEY",
    ],
)
def test_a_variable_named_like_a_credential_is_secret(name: str) -> None:
    assert credentials.find({name: VALUE}, Settings()) == {name: (VALUE,)}


def test_ordinary_variables_and_trivial_values_are_not_secret(tmp_path: pathlib.Path) -> None:
    environment = {
        **dict.fromkeys(("PWD", "OLDPWD", "GOOGLE_APPLICATION_CREDENTIALS"), str(tmp_path)),
        **dict.fromkeys(("GIT_AUTHOR_NAME", "KEYBOARD", "PATH", "COMPASS", "TOKEN_FILE"), VALUE),
        "SSH_AUTH_SOCK": "/nowhere/agent.4711",
        "TOKENIZERS_PARALLELISM": "false",
        "USE_TOKEN": "1",
        "AUTH": "true",
        "AWS_SECRET_ACCESS_KEY": "testing",
        "MAX_TOKENS": "100000",
        "TOKEN_URL": "https://example.org/oauth/token",
        "REMOTE": "ssh://git@example.org:2222/project@main",
    }
    assert credentials.find(environment, Settings()) == {}


@pytest.mark.parametrize(
    ("value", "shown"),
    [
        ("postgres://app:dummy%2Fpw4711@db/x", "postgres://app:***@db/x"),
        ("redis://:dummy@pw4711@db/0", "redis://:***@db/0"),
        ("mysql://root:root@db/root", "mysql://***db/root"),
        ("https://dummy0123456789abcd@example.org/1", "https://***@example.org/1"),
        ("host=db password=dummypw4711 user=app", "host=db password=*** user=app"),
    ],
)
def test_a_password_inside_any_variable_is_secret(value: str, shown: str) -> None:
    assert Masker(credentials.find({"DATABASE": value}, Settings())).text(value) == shown


def test_settings_name_secrets_exceptions_and_server_passwords(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "pyproject.toml").write_text(
        '[tool.fuzzfarm.secrets]\nmask = ["ACME_*"]\nignore = ["SEED_KEY", "ACME_REGION"]\n'
        '[tool.fuzzfarm.servers.cache]\npassword = "CACHE_LOGIN"\n'
    )
    monkeypatch.chdir(tmp_path)
    names = ("ACME_LICENSE", "ACME_REGION", "SEED_KEY", "CACHE_LOGIN", "OTHER")
    found = credentials.find(dict.fromkeys(names, VALUE), credentials.settings())
    assert list(found) == ["ACME_LICENSE", "CACHE_LOGIN"]


@pytest.mark.parametrize(
    ("table", "complaint"),
    [
        ('["A"]', "must be a table with the keys mask, ignore"),
        ('{masks = ["A"]}', "has the unknown key 'masks': use mask, ignore"),
        ('{mask = "A"}', "mask must be a list of names"),
        (f'{{ignore = ["A={VALUE}"]}}', "ignore must be a list of names"),
        ('{mask = ["A"], ignore = ["A"]}', "A is in both"),
    ],
)
def test_bad_settings_are_rejected(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, table: str, complaint: str
) -> None:
    (tmp_path / "pyproject.toml").write_text(f"[tool.fuzzfarm]\nsecrets = {table}\n")
    monkeypatch.chdir(tmp_path)
    with pytest.raises(FarmError, match=complaint) as error:
        credentials.settings()
    assert VALUE not in str(error.value)


SPELLINGS: dict[str, Callable[[str], str]] = {
    "plain": str,
    "lower case": str.lower,
    "repr": lambda text: repr(text)[1:-1],
    "bytes": lambda text: repr(text.encode())[2:-1],
    "json": lambda text: json.dumps(text)[1:-1],
    "repr in json": lambda text: json.dumps(repr(text)[1:-1])[1:-1],
    "url": urllib.parse.quote_plus,
    "html": html.escape,
    "hex": lambda text: text.encode().hex(),
    "base64": lambda text: base64.b64encode(text.encode()).decode(),
}


@pytest.mark.parametrize("spelling", SPELLINGS)
@pytest.mark.parametrize("secret", [VALUE, ODD, "pw'4711"])
def test_each_spelling_is_masked(secret: str, spelling: str) -> None:
    assert masker(secret).text(f"got <{SPELLINGS[spelling](secret)}>") == "got <***>"


@pytest.mark.parametrize("user", ["a", "ab", "abc"])
def test_a_password_in_basic_authentication_is_masked(user: str) -> None:
    header = base64.b64encode(f"{user}:{VALUE}".encode()).decode()
    assert len(masker(VALUE).text(header)) <= len("YWJjOm***g==")


def test_each_line_of_a_key_is_masked() -> None:
    key = f"-----BEGIN DUMMY-----\n{VALUE}\nHs3Tb6Qq==\n-----END DUMMY-----"
    shown = masker(key).text("".join(f"log: {line}\n" for line in key.splitlines()[1:3]))
    assert shown == "log: ***\nlog: ***\n"


def test_a_shortened_secret_is_masked() -> None:
    mask = masker(VALUE).text
    assert mask(f"a {VALUE[:14]} b {VALUE[-13:]} c {VALUE[3:24]}") == "a *** b *** c ***"
    assert mask(f"'{VALUE[:7]}...{VALUE[-5:]}' {VALUE[:9]}…") == "'***...***' ***…"
    assert mask(f"{VALUE[-6:]} and {VALUE[:8]}", cut=True) == "*** and ***"
    assert mask("a dummy-value, dummy") == "a dummy-value, dummy"


def test_a_short_word_is_masked_only_as_a_whole_word() -> None:
    assert masker("parse").text("sqlparse: parser, parse") == "sqlparse: parser, ***"


def test_a_repetitive_secret_is_masked_and_padding_is_not() -> None:
    assert masker("x" * 30).text("a" + "x" * 30 + "b") == "a***b"
    assert not masker("Qx7" + "0" * 30).in_input(b"0" * 100)


@pytest.mark.integration
@pytest.mark.core
@given(st.text(), st.text(st.characters(categories=["L", "N"]), min_size=8), st.text())
def test_no_secret_survives_in_any_context(before: str, secret: str, after: str) -> None:
    assert secret not in masker(secret).text(before + secret + after)
    assert secret.encode() not in masker(secret).data((before + secret + after).encode())
