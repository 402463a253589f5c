"""`python -m fuzzfarm.targets.functions.tokens USER` prints an access token for a user."""

from __future__ import annotations

import argparse
import functools
import os
from typing import Any, Final

import jwt

SERVICE: Final = "service_role"
"""The user name that stands for the service role."""
KEY: Final = "FUNCTIONS_KEY"
"""The environment variable that holds the key for signing tokens."""


@functools.lru_cache(maxsize=64)
def token(user: str, key: str) -> str:
    """Return a JSON Web Token for the user, signed with HS256."""
    return jwt.encode(_claims(user), signing_key(key), "HS256")


def timed_token(user: str, key: str, **times: int) -> str:
    """Return a token like `token`, with claims such as `exp` and `nbf` in seconds since 1970."""
    return jwt.encode(_claims(user) | times, signing_key(key), "HS256")


def signing_key(secret: str) -> Any:
    """Return a secret in the form that PyJWT expects. Its release 2.16 deprecates plain text."""
    key_type = getattr(jwt, "Key", None)
    return secret if key_type is None else key_type.load(secret, "HS256")


def _claims(user: str) -> dict[str, object]:
    return {"role": user} if user == SERVICE else {"sub": user}


def key_of(parser: argparse.ArgumentParser) -> str:
    """Return the key from the environment. Exit with code 2 if it has fewer than 32 characters."""
    key = os.environ.get(KEY, "")
    if len(key) < 32:
        parser.exit(
            2,
            f"{KEY} must hold a key of at least 32 characters: "
            f"export {KEY}=$(openssl rand -hex 16)\n",
        )
    return key


if __name__ == "__main__":
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("user", help=f"sign for this user name, or for {SERVICE}")
    print(token(arguments.parse_args().user, key_of(arguments)))
