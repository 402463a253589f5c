"""The glue of a program: the file with the user's calls, and the generated files around it."""
