"""The operations and inputs that are specific to sqlparse, sqlglot and sql-metadata."""
