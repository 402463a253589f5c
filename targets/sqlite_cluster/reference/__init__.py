"""The reference node of a cluster in which one primary replicates an SQLite database to the
others."""
