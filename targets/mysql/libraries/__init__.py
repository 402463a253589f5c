"""The adapters of the libraries that `mysql` tests by name. Copy one to connect another client."""
