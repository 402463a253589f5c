"""The engine for libFuzzer binaries; see docs/guides/fuzz-c-and-cpp.md and .github/ENGINES.md."""
