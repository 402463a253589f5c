"""The `concurrent` check: the replies to concurrent clients are linearizable."""
