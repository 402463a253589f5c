"""A program in any language as the subject of a built-in target. See README.md."""
