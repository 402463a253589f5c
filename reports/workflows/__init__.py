"""`fuzz init`, and the GitHub workflows that it writes."""
