"""The grammars that generate and mutate the target's inputs."""
