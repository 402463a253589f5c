"""Connects PyMySQL to the target `mysql`, as a client."""

from __future__ import annotations

import socket

import pymysql


def converse(server: socket.socket, password: str) -> None:
    """Log in over a connected socket, and read all results of two queries."""
    connection = pymysql.Connection(
        user="root", password=password, autocommit=None, ssl_disabled=True, defer_connect=True
    )
    connection.connect(server)
    cursor = connection.cursor()
    for _ in range(2):
        cursor.execute("SELECT a FROM t")
        cursor.fetchall()
        while cursor.nextset():
            cursor.fetchall()
