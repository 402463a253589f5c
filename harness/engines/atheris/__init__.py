"""The atheris engine: coverage-guided fuzzing of `Fuzz` checks with libFuzzer."""
