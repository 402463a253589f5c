"""The `triage` command, which works on the crashes that fuzzing runs have stored."""
