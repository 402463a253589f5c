"""The inventory of a project: its packages, and the role of each file. It imports none of them."""
