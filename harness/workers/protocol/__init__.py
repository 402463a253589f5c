"""The data that a supervisor and its workers exchange: job specification, messages, last input."""
