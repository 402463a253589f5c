"""The basics of every command: the state directory, locks, signals, exit codes and help."""
