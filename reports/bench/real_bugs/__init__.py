"""Scores the gate and a run on bugs that maintainers have fixed, and on real upgrades."""
