"""The facts that a worker learns about a package: its callables, values and properties."""
