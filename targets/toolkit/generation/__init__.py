"""Generators and mutations that the grammars of several targets share."""
