"""The adapters of the libraries that `resp` tests by name. Copy one to connect another parser."""
