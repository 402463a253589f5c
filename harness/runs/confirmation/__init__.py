"""Replays, diagnoses and records the failures that workers find."""
