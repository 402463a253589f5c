"""The oracle of the check `escape`, which reads the SQL literals that clients send."""
