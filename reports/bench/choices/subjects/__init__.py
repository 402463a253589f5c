"""Modules with one deep bug each. They are separate from the tests, which are not instrumented."""
