"""Returns whether the server's guard lets a user without roles run a statement."""

import asyncio

from doris_mcp_server.utils import config, security

_guard = security.SQLSecurityValidator(config.DorisConfig())


class _User:
    roles = ()


def classify(sql):
    verdict = asyncio.run(_guard.validate(sql, _User()))
    return verdict.is_valid
