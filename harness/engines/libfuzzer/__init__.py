"""The engine for libFuzzer binaries; see .github/ENGINES.md."""
