"""The engine for libFuzzer binaries; see docs/libfuzzer.md and docs/engines.md."""
