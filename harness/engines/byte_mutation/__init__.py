"""The search for inputs of bytes: a pool, named strategies and a scheduler."""
