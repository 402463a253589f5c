"""Fills the placeholders in a node's commands, variables and files."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster.interfaces import Node
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support.user_code import relocated
from fuzzfarm.targets.toolkit.servers.settings import filled

NAMES: Final = (
    "name",
    "index",
    "address",
    "dir",
    "peers",
    "first",
    "project",
    "others",
    "contact",
    "state",
)


class Placeholders:
    """The values for one node at one moment. `peers` may include the node itself."""

    def __init__(
        self,
        settings: ClusterSettings,
        node: Node,
        peers: Sequence[Node],
        **more: str,
    ) -> None:
        self._settings = settings
        shared = {"project": settings.project, **more}
        forms = {peer: filled(settings.peer, shared | _own(peer)) for peer in peers}
        self._lists = {
            "peers": list(forms.values()),
            "others": [form for peer, form in forms.items() if peer is not node],
        }
        joined = {name: ",".join(items) for name, items in self._lists.items()}
        self._values = shared | _own(node) | joined

    def text(self, text: str) -> str:
        """Return a text in which a line with `{peers...}` or `{others...}` is repeated."""
        return "\n".join(self._filled(text.split("\n")))

    def launch(self, words: Sequence[str]) -> tuple[list[str], dict[str, str]]:
        """Return a command line, with an absolute path for a script, and its variables."""
        program, *arguments = self._filled([*map(relocated, words)])
        if os.sep in program:
            program = str(pathlib.Path(self._settings.project, program))
        variables = {name: self.text(str(it)) for name, it in self._settings.environment.items()}
        return [program, *arguments], variables

    def _filled(self, parts: Sequence[str]) -> list[str]:
        for name, items in self._lists.items():
            mark = f"{{{name}...}}"
            parts = [
                part.replace(mark, item)
                for part in parts
                for item in (items if mark in part else [""])
            ]
        return [filled(part, self._values) for part in parts]


def _own(node: Node) -> dict[str, str]:
    index = node.address.rpartition(".")[2]
    digits = node.name.removeprefix("n")
    return {
        "name": node.name,
        "index": digits if digits.isdecimal() else index,
        "address": node.address,
        "dir": str(node.folder),
    }
