"""The processes that record, inspect or run a package without fuzzing it."""
