"""The inputs of the check `escape`, and a parser for the SQL literals that clients send."""
