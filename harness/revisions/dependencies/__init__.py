"""Gives the checkout of another revision the dependencies that it declares."""
