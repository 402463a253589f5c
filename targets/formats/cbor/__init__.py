"""CBOR: a strict reference implementation of RFC 8949, and cbor2 in C, Rust and Python."""
