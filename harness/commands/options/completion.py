"""Shell completion for targets, checks, subjects and crash IDs."""

from __future__ import annotations

import pathlib

import click


def selections(_context: click.Context, _parameter: click.Parameter, typed: str) -> list[str]:
    """Return the selections that start with `typed`.

    These are target names, or checks after a `:`, or subjects after an `@`.
    """
    from fuzzfarm.targets.discovery.registry import discover

    names: list[str] = []
    for found in discover().found.values():
        left, at, _ = typed.partition("@")
        if at:
            names += [
                f"{left}@{name}" for name in found.target.subjects if left.startswith(found.name)
            ]
        elif ":" in typed:
            names += [f"{found.name}:{name}" for name in found.target.checks]
        else:
            names.append(found.name)
    return sorted({name for name in names if name.startswith(typed)})


def crashes(context: click.Context, _parameter: click.Parameter, typed: str) -> list[str]:
    """Return the IDs of the stored crashes that start with `typed`."""
    from fuzzfarm.harness.support.home import default_root

    home: pathlib.Path = context.params.get("home") or default_root()
    start = typed if typed.startswith("crash-") or "crash-".startswith(typed) else f"crash-{typed}"
    try:
        return sorted(
            item.name for item in (home / "crashes").iterdir() if item.name.startswith(start)
        )
    except OSError:
        return []
