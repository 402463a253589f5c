"""The engine for Go's Fuzz functions, which supervises Go's own fuzzer; see docs/guides/fuzz-a-go-package.md."""
