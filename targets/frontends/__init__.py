"""The ways in for the user's own code: functions, harnesses, tests, programs and servers."""
