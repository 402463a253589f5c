"""Stored crashes: their records on disk, the triage decisions about them, and regression inputs."""
