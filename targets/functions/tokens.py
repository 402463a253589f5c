"""Tokens of users: `python -m fuzzfarm.targets.functions.tokens USER` prints one."""

from __future__ import annotations

import argparse
import functools
import os
from typing import Final

import jwt

SERVICE: Final = "service_role"
"""Name that stands for the service role where a user is asked for."""
KEY: Final = "FUNCTIONS_KEY"
"""Environment variable with the key of the reference as a program."""


@functools.lru_cache(maxsize=64)
def token(user: str, key: str) -> str:
    """A JSON Web Token, signed by HS256."""
    return jwt.encode({"role": user} if user == SERVICE else {"sub": user}, key, "HS256")


def key_of(parser: argparse.ArgumentParser) -> str:
    """The key in the environment; without one, the program ends with a line."""
    key = os.environ.get(KEY, "")
    if len(key) < 32:
        parser.exit(
            2, f"tokens need a key of 32 characters: export {KEY}=$(openssl rand -hex 16)\n"
        )
    return key


if __name__ == "__main__":
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("user", help=f"any name, or {SERVICE}")
    print(token(arguments.parse_args().user, key_of(arguments)))
