"""The wire engine: generates message sequences and sends them to a server, for `Wire` checks."""
