"""Adds coverage to the build command of a program or a server, without a change of that command."""
