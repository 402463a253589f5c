"""The `agree` check: its inputs, and the comparison of a server with the oracle."""
