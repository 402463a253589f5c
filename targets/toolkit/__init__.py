"""The building blocks of targets: kinds of checks, oracles, grammars and simulated networks."""
