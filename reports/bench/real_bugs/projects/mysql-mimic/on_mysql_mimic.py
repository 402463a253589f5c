"""Connects the package to the target `mysql`."""

import asyncio

from mysql_mimic.stream import MysqlStream


async def read_packet(reader: asyncio.StreamReader):
    """Read one command, whose sequence numbers begin with 0."""
    return await MysqlStream(reader, None).read()
