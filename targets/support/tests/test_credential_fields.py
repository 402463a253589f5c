"""The values of credential-like fields are hidden, and other text is left alone."""

import json

import pytest

from fuzzfarm.targets.support.secrets.publishing import field_values, published

FIELDS = [
    '[{"id": "u-81f3", "api_token": "@"}]',
    '{"token":"@","n":1}',
    '{"user": {"resetToken": "@ …',
    '{"api_keys": ["@"], "id": "user-0001"}',
    '{"credentials": {"github-2031": "@"}, "id": "user-0001"}',
    '{"name": "api_key", "value": "@"}',
    json.dumps(json.dumps(json.dumps({"password": "@", "id": "user-0001"}))),
    "{&quot;secret&quot;: &quot;@&quot;}",
    "KeyError: {'password_hash': b'@', 'id': 1}",
    "User(name='x', client_secret='@', session=SecretStr('@'))",
    "connect failed: host=db password=@ user=app",
    "Authorization: Bearer @\r\nAccept: text/plain",
    "{'Authorization': 'Basic @'}",
    "[(b'x-api-key', b'@'), (b'host', b'localhost:8000')]",
    "curl -H 'X-Auth-Token: @' -H 'Accept: */*'",
    r"b'200 OK\r\nSet-Cookie: sid=@; Path=/accounts/1\r\n'",
    "Cookie: theme=dark; sid=@",
    "GET /a?access_token=@&page=2",
    "user%5Bpassword%5D=@&next=%2F",
    "<user><ns:apiKey kind='a'>@</ns:apiKey><id>7</id></user>",
    "<password><![CDATA[@]]></password>",
    '<input name="csrf_token" value="@">',
    "[SQL: INSERT INTO u (id, at, token) VALUES (?, ?, ?)]\n[parameters: ('user-0001', None, '@')]",
    "[SQL: UPDATE u SET password=%s WHERE u.id = %s]\n[parameters: ('@', 'user-0001')]",
    "[parameters: {'api_token_1': '@'}]",
    "DETAIL:  Key (api_token)=(@) already exists.",
    "Duplicate entry '@' for key 'users.api_token'",
    "api_token\n  Input should be a valid integer [type=int_parsing, input_value='@', a=b]",
    "{'loc': ('response', 'api_token'), 'msg': 'Input should be a number', 'input': '@'}",
    'KeyError: \'@\'\nResponse: {"secret": "@"}\nRequest: curl /keys/@',
    "  File \"a.py\", line 1, in f\n    log_in(password)\n    password = '@'\nValueError",
]
PLAIN = [
    "unexpected token='+' after Token(token='identifier', key='user_name_1')",
    "Unexpected token: END_OF_STATEMENT_LIST",
    "KeyError: '4f9a1c77e2b04f9a'",
    '{"password": ["This field is required."], "api_key": "must not be empty"}',
    '{"token_type": "bearer", "password": null, "password_changed_at": "2031-05-06T07:08"}',
    "POST /reset/password: ResponseValidationError",
    "ValueError in app.check_password: something failed",
    "--- PASS: FuzzTrip/seed#0",
    "at secrets.py:12 and token.go:3344",
    "  File \"a.py\", line 1, in f\n    log_in(password='in the source', api_key=config.value)",
    "log_in(password=password, secret=read_it(), token=self.next)",
    """curl -H 'Authorization: Bearer '"$TOKEN"'' -d '{"password": "'"$PASSWORD"'"}'""",
]


@pytest.mark.parametrize("value", ["4f9a1c77e2b0", "made-up-mark", "bWFkZS11cA+/x9=="])
@pytest.mark.parametrize("text", FIELDS)
def test_only_the_value_is_hidden(text, value):
    hidden = text.replace("@", "***")
    assert published(text.replace("@", value), is_raw=True) == hidden
    assert published(hidden, is_raw=True) == hidden


@pytest.mark.parametrize("text", PLAIN)
def test_other_text_is_unchanged(text):
    assert published(text, is_raw=True) == text


def test_a_common_password_is_hidden_only_in_its_field():
    text = "postgres rejects {'password': '%s'}"
    assert published(text % "postgres", is_raw=True) == text % "***"


def test_a_value_with_quotes_is_hidden_whole():
    text = json.dumps({"password": 'made "up\\', "n": "1"})
    assert published(text, is_raw=True) == '{"password": "***", "n": "1"}'


@pytest.mark.parametrize("value", ["generated-1", 'a"\n\\é\U0001f600 b'])
def test_the_values_of_the_input_are_kept(value):
    body = json.dumps({"password": value})
    output = f"{body} { ({'password': value})!r}"
    assert field_values(output)
    assert not field_values(output, sent=json.dumps({"body": body}).encode())
