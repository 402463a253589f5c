"""The adapter of libFuzzer subjects. Stored crashes refer to it by this name."""

from fuzzfarm.targets.toolkit.binaries.elf import read

__all__ = ["read"]
