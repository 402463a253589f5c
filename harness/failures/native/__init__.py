"""Parses and names the failure reports of programs in C, C++, Rust and Go."""
