"""The public kits, with which a user states the inputs and the rules of a domain."""
