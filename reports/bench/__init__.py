"""Benchmarks that compare fuzzfarm with other tools on injected bugs and real parsers.

A "side" is one tool in a comparison, and a "rival" is a baseline tool.
"""
