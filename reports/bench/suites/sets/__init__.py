"""The model-written suites of `fuzz bench suites --set`, with their libraries and bugs."""
