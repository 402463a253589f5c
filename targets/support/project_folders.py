"""Finds the root of the user's project. Every command starts with this, so it imports only `os`."""

from __future__ import annotations

import os

ROOT_MARKERS = ("pyproject.toml", "setup.py", "setup.cfg", ".git")
"""The files and folders that mark the root of a project."""
MIRROR = "FUZZ_MIRROR"
"""On a node of a distributed run, the variable with the folder that stands for the user's `/`."""


def up_to_root(start: str) -> list[str]:
    """Return an absolute folder and its parents up to the nearest project root.

    Outside any project, return only the folder itself.
    """
    folders = [start]
    while not any(os.path.exists(f"{folders[-1]}/{name}") for name in ROOT_MARKERS):
        parent = os.path.dirname(folders[-1])
        if parent == folders[-1]:
            return [start]
        folders.append(parent)
    return folders


def nearest(name: str) -> str:
    """Return the relative path of the nearest folder `name` in the project, searching upwards.

    Return `name` itself if there is none.
    """
    try:
        folders = up_to_root(os.getcwd())
    except OSError:  # the command reports a working directory that has been removed
        return name
    paths = ("../" * depth + name for depth in range(len(folders)))
    return next(filter(os.path.isdir, paths), name)
