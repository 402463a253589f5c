"""Nightly runs: planning the jobs, running them and summarizing their results."""
