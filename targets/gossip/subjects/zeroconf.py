"""The adapter of the mDNS packet parser of python-zeroconf."""

from __future__ import annotations

import functools
import importlib
import importlib.machinery
import pathlib
import sys
from types import ModuleType

from fuzzfarm.targets.gossip.checks.packets import Read


def zeroconf() -> Read:
    """Return a function that parses an mDNS packet with each build of python-zeroconf."""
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
    """Return the pure-Python build of a package, followed by the compiled build if there is one.

    A Cython wheel contains both. The pure-Python build provides coverage and is used on platforms
    without a wheel. It also has its own bugs, since only it can hit the recursion limit.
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
