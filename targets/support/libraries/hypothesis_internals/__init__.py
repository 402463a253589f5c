"""The adapter for the private names of Hypothesis.

- `process`, `inspection` and `interception` can be imported with any release, and without one.
- `guided` and `runs` run and shrink test cases from choices, which has no public API. If the
  self-test of the choices engine fails, a job runs unguided and imports neither.
- `calls`, `machines` and `strategies` serve direct execution. If its self-test fails, test cases
  run through Hypothesis.
"""
