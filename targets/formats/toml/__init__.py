"""TOML: tomlkit, tomli, rtoml, and the standard `tomllib`, which is also the second parser."""
