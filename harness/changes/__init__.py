"""The statements that a change touches, and the means to see which of them an input executes."""
