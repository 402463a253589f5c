"""Replays a crash on another revision of its project, for `triage bisect` and `fuzz gate`."""
