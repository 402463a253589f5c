"""The wire engine: sends message sequences from boofuzz to a server, for `Wire` checks."""
