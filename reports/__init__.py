"""Reports built from event logs and stored crashes, and the `reports` command."""
