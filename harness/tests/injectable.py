"""Code with and without injection bugs, as the source of a target's checks."""

from __future__ import annotations

import pathlib
import textwrap
from collections.abc import Mapping

from fuzzfarm.harness.tests.projects import Project, write_target

_START = """
import ast, asyncio, base64, collections, contextlib, dataclasses, importlib, io, json, marshal
import os, pathlib, pickle, re, shlex, subprocess, tempfile, threading, urllib.parse
HERE = os.path.dirname(__file__)
ROOT = os.path.join(HERE, "files")
REJECTIONS = contextlib.suppress(Exception)

def adapter():
    return None

class Restricted(pickle.Unpickler):
    def find_class(self, module, name):
        if (module, name) != ("builtins", "range"):
            raise pickle.UnpicklingError(name)
        return super().find_class(module, name)

@dataclasses.dataclass
class Record:
    text: str
"""

COMMAND, CODE, PICKLE, PATH = (
    "command injection",
    "code injection",
    "pickle injection",
    "path traversal",
)
FLAWED = {
    "system": (COMMAND, 'os.system("true " + text)'),
    "single_quotes": (COMMAND, """os.popen(f"true '{text}' -v").close()"""),
    "double_quotes": (COMMAND, """subprocess.run(f'true "{text}"', shell=True)"""),
    "filtered": (COMMAND, 'set(text) & set(";|&$`") or os.system("true " + text)'),
    "prefixed": (COMMAND, 'text.startswith("go:") and os.system("true " + text[3:].upper())'),
    "dash_c": (COMMAND, 'subprocess.run(["sh", "-c", "true " + text])'),
    "program": (COMMAND, "subprocess.run(shlex.split(text))"),
    "quoted_twice": (COMMAND, 'os.system("sh -c " + shlex.quote("true " + text))'),
    "spawn": (COMMAND, 'os.spawnlp(os.P_WAIT, "sh", "sh", "-c", "true " + text)'),
    "awaited": (
        COMMAND,
        "async def main():\n"
        '    await (await asyncio.create_subprocess_shell("true " + text)).wait()\n'
        "asyncio.run(main())",
    ),
    "swallowed": (COMMAND, 'try: os.system("true " + text)\nexcept BaseException: pass'),
    "thread": (
        COMMAND,
        "def work():\n"
        '    with REJECTIONS: os.system("true " + text)\n'
        "thread = threading.Thread(target=work); thread.start(); thread.join()",
    ),
    "evaluated": (CODE, '"__" in text or "import" in text or eval(text)'),
    "in_literal": (CODE, """exec(f"x = {{'name': '{text}'}}")"""),
    "no_builtins": (CODE, 'eval(compile(text, "<formula>", "eval"), {"__builtins__": {}})'),
    "unpickled": (PICKLE, "pickle.loads(data)"),
    "unpickler": (PICKLE, 'data[:3] == b"go:" and pickle.Unpickler(io.BytesIO(data[3:])).load()'),
    "cookie": (PICKLE, "pickle.loads(base64.b64decode(text))"),
    "unmarshalled": ("marshal injection", "data[:1] in b'a0' and marshal.loads(data[:16])"),
    "joined": (PATH, 'open(os.path.join(ROOT, text + ".txt")).close()'),
    "stripped": (PATH, '(pathlib.Path(ROOT) / text.replace("../", "").lstrip("/")).read_text()'),
    "unquoted": (PATH, '".." in text or open(f"{ROOT}/{urllib.parse.unquote(text)}").close()'),
    "relative": (PATH, 'os.listdir("mine/files/" + text)'),
}
"""The kind of injection and the body of each flawed check."""
FLAWED_WITH_ROOT = {
    "normalized": (PATH, "open(os.path.abspath(os.path.join(ROOT, text))).close()"),
    "absolute": (PATH, '".." in text or open(os.path.join(ROOT, text)).close()'),
    "sibling": (
        PATH,
        "path = os.path.realpath(os.path.join(ROOT, text))\n"
        "path.startswith(ROOT) and open(path).close()",
    ),
    "existing": (PATH, "path = os.path.join(ROOT, text)\nos.path.isfile(path) and open(path)"),
}
CORRECT = {
    "quoted": 'os.system(f"true {shlex.quote(text)} | true; true")',
    "arguments": 'subprocess.run(["true", "-c", text])',
    "positional": """subprocess.run(["sh", "-c", 'true "$1"', "sh", text])""",
    "literal": "ast.literal_eval(text)",
    "parsed": 'compile(ast.parse(text), "<input>", "exec")',
    "generated": 'exec(f"def render(): return str({text!r})")',
    "identifier": 'text.isidentifier() and exec(f"def {text}(): pass\\n{text}()")',
    "classes": 'collections.namedtuple("T", [text]); dataclasses.make_dataclass("T", [text])',
    "imported": 'importlib.import_module("json." + text)',
    "restricted": "Restricted(io.BytesIO(data.replace(b'r', b''))).load()",
    "round_trip": "pickle.loads(pickle.dumps(Record(text))); marshal.loads(marshal.dumps(text))",
    "any_path": "pathlib.Path(text).absolute().open().close()",
    "base_name": 'open(os.path.join(ROOT, "..", os.path.basename(text))).close()',
}
CORRECT_WITH_ROOT = {
    "checked": (
        "path = pathlib.Path(ROOT, text)\n"
        "path.resolve().is_relative_to(ROOT) and path.read_text()\n"
        "open(__file__).close(); import colorsys"
    ),
    "in_scratch": 'open("mine/files/" + os.path.basename(text)).close()',
    "temporary": (
        "with tempfile.TemporaryDirectory() as folder:\n"
        '    pathlib.Path(folder, re.sub("[^a-z]", "", text)).write_text("")'
    ),
}


def project_of(
    parent: pathlib.Path, bodies: Mapping[str, str], fields: Mapping[str, str] | None = None
) -> Project:
    """Write a project with a check for each body, which ignores ordinary exceptions.

    `fields` has further arguments of `Fuzz`, by the name of the check.
    """
    code, checks = _START, []
    for name, body in bodies.items():
        code += f"\ndef {name}(data, subject):\n    with REJECTIONS:\n"
        code += textwrap.indent(f"text = data.decode()\n{body}\n", " " * 8)
        checks.append(f"{name!r}: Fuzz('mine.code:{name}', 'safe', {(fields or {}).get(name, '')})")
    project = write_target(parent, f"{{{', '.join(checks)}}}", code)
    (project.folder / "mine/files").mkdir()
    (project.folder / "mine/corpus/seeds/seed").write_text("go:name")
    return project
