"""The check `packets`: any datagram of a discovery service can be read, or is passed over."""

from __future__ import annotations

import functools
import importlib
import importlib.machinery
import pathlib
import sys
from collections.abc import Callable
from types import ModuleType

Read = Callable[[bytes], object]
"""Function that reads a packet; it documents no error."""


def check(data: bytes, read: Read) -> None:
    """Read the packet: every error is a crash, as none is documented."""
    read(data)


def zeroconf() -> Read:
    """Packets of mDNS, as each build of python-zeroconf reads them when they arrive."""
    modules = builds("zeroconf")

    def read(data: bytes) -> object:
        found = []
        for module in modules:
            packet = module.DNSIncoming(data)
            answers = packet.answers() if callable(packet.answers) else packet.answers
            found.append((packet.questions, list(map(str, answers))))
        return found

    return read


@functools.cache
def builds(name: str) -> tuple[ModuleType, ...]:
    """A package imported from its sources alone, and then as installed, if parts are compiled.

    A wheel of Cython's has both. The sources give coverage, they are what runs where there is
    no wheel, and they have bugs of their own: only they meet the limit of recursion.
    """
    installed = importlib.import_module(name)
    root = pathlib.Path(installed.__path__[0])
    if not any(root.rglob("*.so")):
        return (installed,)
    for module in [module for module in sys.modules if module.partition(".")[0] == name]:
        del sys.modules[module]
    sources = importlib.machinery.SourceFileLoader, importlib.machinery.SOURCE_SUFFIXES
    for folder in {str(path.parent) for path in root.rglob("*.py")}:
        sys.path_importer_cache[folder] = importlib.machinery.FileFinder(folder, sources)
    return importlib.import_module(name), installed
