"""Starts a child: `python -m fuzzfarm.harness.workers ENGINE ARGUMENT...`."""

from __future__ import annotations

import sys


def main(arguments: list[str]) -> int:
    """Run the engine, a module of this package, with the arguments behind its name."""
    from fuzzfarm.harness.workers import startup

    startup.begin()
    from fuzzfarm.harness.workers.engines import module_of  # imported with what was kept

    code: int = module_of(arguments[0]).main(arguments[1:])
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
