"""Gives the checkout of another revision the dependencies that it declares.

The gate may call a bug old only if the base has it with the base's own dependencies. A revision
shares the working tree's installed packages while both ask for the same ones.
"""
