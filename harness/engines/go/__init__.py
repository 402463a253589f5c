"""The engine for Go's Fuzz functions, which supervises Go's own fuzzer."""
