"""The grammars of `--format` that belong to no target."""
