"""Reduction passes for bytes and other sequences; see `fuzzfarm.triage.minimize.problem`."""
