"""Small projects with a shallow bug, for the workflows to find."""

from __future__ import annotations

_SOURCE = '''def loads(text: str) -> dict[str, str]:
    """Parse lines of the form `key=value`. Raise ValueError if the text is invalid."""
    settings = {}
    for line in text.splitlines():
        if "=" not in line:
            raise ValueError("a line lacks an equals sign")
        key, _, value = line.partition("=")
        if value[0] == '"':
            value = value.strip('"')
        settings[key] = value
    return settings
'''
BUG = {"src/inilite/__init__.py": _SOURCE}
FIX = {"src/inilite/__init__.py": _SOURCE.replace("value[0]", "value[:1]")}
PYPROJECT = """[project]
name = "inilite"
version = "0.1.0"

[build-system]
requires = ["hatchling"]
build-backend = "hatchling.build"
"""
PACKAGE = {"pyproject.toml": PYPROJECT, **BUG}
HARNESS = {
    "fuzz/fuzz_loads.py": """import sys

import atheris

with atheris.instrument_imports():
    import inilite


def test_one_input(data):
    try:
        inilite.loads(data.decode("latin-1"))
    except ValueError:
        pass


atheris.Setup(sys.argv, test_one_input)
atheris.Fuzz()
"""
}
PROPERTY = {
    "tests/test_loads.py": """from hypothesis import given, strategies as st

import inilite


@given(st.integers())
def test_a_number_is_read(number):
    assert inilite.loads(f"n={number}") == {"n": str(number)}
"""
}
HEAP_OVERFLOW = {
    "pyproject.toml": """[[tool.fuzzfarm.builds]]
command = "clang -g -fsanitize=fuzzer,address field.c -o fuzz_field"
binaries = ["fuzz_field"]
""",
    "field.c": """#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static void read_field(const uint8_t *data, size_t size) {
  char *field = malloc(2);
  memcpy(field, data, size);
  free(field);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  if (size && data[0] > 127) read_field(data, size);
  return 0;
}
""",
}
APPLICATION = {
    "pyproject.toml": '[project]\nname = "shop"\nversion = "1"\n',
    "shop.py": """import json

OPERATION = {"responses": {"200": {"description": "The stock."}}}
DOCUMENT = {
    "openapi": "3.0.3",
    "info": {"title": "Shop", "version": "1"},
    "paths": {"/stock": {"get": OPERATION}},
}


def app(environ, start_response):
    body = DOCUMENT if environ["PATH_INFO"] == "/openapi.json" else []
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(body).encode()]
""",
}
