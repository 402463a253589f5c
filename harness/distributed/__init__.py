"""Runs one run on many machines, with dask.distributed. See docs/distributed.md."""
