"""The address of a scheduler, and the rule that only loopback may be reached without TLS."""

from __future__ import annotations

import ipaddress
import re
import urllib.parse
from typing import Final, NamedTuple

from fuzzfarm.targets.support.errors import FarmError

LOCAL: Final = "local"
DEFAULT_PORT: Final = 8786


class Address(NamedTuple):
    """The address of a scheduler. `scheme` is `tls`, `tcp`, or empty if the user gave none."""

    scheme: str
    host: str
    port: int

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.scheme}://{host}:{self.port}"

    @property
    def is_loopback(self) -> bool:
        """Whether the host is this machine. Names are not resolved, as the answer may change."""
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return self.host == "localhost"


def parse(text: str) -> Address:
    """Return the address in the value of `--distribute`. Raise FarmError if it is malformed."""
    mistake = FarmError(
        f"--distribute {text!r}: give the address of a dask scheduler, such as "
        "tls://scheduler:8786, "
        f"or the word '{LOCAL}'"
    )
    if not re.fullmatch(r"((tls|tcp)://)?([\w.-]+|\[[0-9A-Fa-f:.]+\])(:\d+)?/?", text, re.ASCII):
        raise mistake
    try:
        parts = urllib.parse.urlsplit(text if "://" in text else f"//{text}")
        host, port = parts.hostname or "", parts.port
        host.encode("idna")  # as the resolver does
    except ValueError:
        raise mistake from None
    if port == 0:
        raise mistake
    return Address(parts.scheme, host, port or DEFAULT_PORT)


def require_safe(address: Address, *, is_insecure_allowed: bool) -> None:
    """Raise FarmError for an address beyond loopback without TLS, unless the user allows it."""
    if address.scheme != "tls" and not address.is_loopback and not is_insecure_allowed:
        raise FarmError(
            f"--distribute {address}: without TLS, anyone on the network can read your code and "
            "run programs on the cluster and on this machine; use tls:// with --tls-ca-file, "
            "--tls-cert and --tls-key, or accept the risk with --insecure-cluster"
        )
