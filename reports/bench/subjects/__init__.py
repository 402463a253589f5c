"""`fuzz bench subjects`: the share of one-line faults in real packages that fail the gate."""
