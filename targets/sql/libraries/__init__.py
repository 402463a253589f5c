"""The adapters of the libraries that `sql` tests by name. Copy one to connect another parser."""
