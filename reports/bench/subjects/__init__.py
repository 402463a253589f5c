"""`fuzz bench subjects`: the share of one-line faults in real parsers that fail the gate."""
