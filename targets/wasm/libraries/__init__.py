"""The adapters of the libraries that `wasm` tests by name. Copy one to connect another engine."""
