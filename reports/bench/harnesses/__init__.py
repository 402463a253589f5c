"""`fuzz bench harnesses`: fuzzfarm and plain atheris on unchanged harnesses, at equal CPU time."""
