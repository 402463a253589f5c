"""Runs one run on many machines, with dask.distributed. See docs/guides/use-many-machines.md."""
