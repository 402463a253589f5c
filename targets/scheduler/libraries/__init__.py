"""The adapters of the libraries that `scheduler` tests by name. Copy one to connect another."""
