"""The way from a generated script to its source, with the output of tsc, esbuild and webpack."""

import base64
import json

import pytest

from fuzzfarm.harness.runs.provenance.scripts import Freshness, Script, Source

CURRENT, STALE, UNKNOWN = Freshness
OLD = """import path from "node:path";
export function resolve(root: string, name) {
  const file = path.join(root, name);
  if (!file.startsWith(root + path.sep)) throw new Error("outside the root");
  return file.length > 200 ? null : file;
}
"""
CHECK = '  if (!file.startsWith(root + path.sep)) throw new Error("outside the root");\n'
MINIFIED = (
    'import t from"node:path";function o(r,e){let n=t.join(r,e);if(!n.startsWith(r+t.sep))'
    'throw new Error("outside the root");return n.length>200?null:n}export{o as resolve};\n'
)
UNCHECKED = OLD.replace(CHECK, "")
EXTENDED = OLD.replace(CHECK, f'  if (name === "/") return root;\n{CHECK}')
ANNOTATED = OLD.replace("name) {", "name: string): string {")
STATES = {
    "newer": {"is_older": False, "was_built": False},
    "older": {"is_older": True, "was_built": False},
    "older after a build": {"is_older": True, "was_built": True},
}


def compiled(text):
    return text.replace(": string", "").replace('"', "'").replace("const", "var")


@pytest.fixture
def pair(tmp_path):
    """Return a function that writes a script and a changed source, and returns both."""

    def write(script, new, name="files.js", old=OLD, **others):
        files = {f"dist/{name}": script, "src/files.ts": new, **others}
        for path, text in files.items():
            (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / path).write_text(text)
        source = Source(tmp_path / "src/files.ts", old.encode())
        return Script(tmp_path / "dist" / name, set(tmp_path.glob("src/**/*.ts"))), source

    return write


def judged(script, source):
    assert script.is_made_from(source)
    return [script.freshness(source, [source], **state) for state in STATES.values()]


@pytest.mark.parametrize("name", ["files.js", "bundle.js"])
@pytest.mark.parametrize("new", [UNCHECKED, EXTENDED, OLD.replace("200", "255")])
def test_a_fresh_script_is_current_whatever_its_time(pair, name, new):
    assert judged(*pair(compiled(new), new, name)) == [CURRENT, CURRENT, CURRENT]


def test_removed_code_in_a_script_is_stale_whatever_its_time(pair):
    assert judged(*pair(compiled(OLD), UNCHECKED)) == [STALE, STALE, STALE]


def test_a_script_without_the_added_code_is_never_current(pair):
    assert judged(*pair(compiled(OLD), EXTENDED)) == [STALE, STALE, STALE]


def test_one_changed_word_shows_a_stale_script(pair):
    assert judged(*pair(compiled(OLD), OLD.replace("? null", "? name"))) == [STALE] * 3


def test_a_new_time_is_no_evidence(pair):
    regrouped = OLD.replace("file.length > 200", "(file.length) > 200")
    assert judged(*pair(compiled(OLD), regrouped))[0] is UNKNOWN
    assert judged(*pair(MINIFIED, OLD.replace("join(root", "join(name"), "bundle.js"))[0] is UNKNOWN


def test_a_script_from_the_middle_of_a_change_is_stale(pair):
    later = EXTENDED.replace("  return file.", "  if (!name) return null;\n  return file.")
    assert judged(*pair(compiled(EXTENDED), later))[1] is STALE


def test_types_and_comments_need_no_new_output(pair):
    # Only a build shows that the script would come out the same.
    assert judged(*pair(compiled(ANNOTATED), ANNOTATED)) == [UNKNOWN, STALE, CURRENT]
    assert judged(*pair(compiled(OLD), f"// Resolves a name.\n{OLD}")) == [CURRENT] * 3
    script = "export {};\n//# sourceMappingURL=files.js.map\n"
    source_map = {"dist/files.js.map": '{"sources": ["../src/files.ts"]}'}
    old, new = "export type Name = string;", "export type Name = string | URL;"
    assert judged(*pair(script, new, old=old, **source_map)) == [CURRENT] * 3


def test_a_short_commonjs_module_is_made_from_its_source(pair):
    old = 'export function inside(parts: string[]): boolean { return !parts.includes(".."); }'
    script = """"use strict";
Object.defineProperty(exports, "__esModule", { value: true });
exports.inside = inside;
function inside(parts) { return !parts.includes(".."); }
"""
    assert judged(*pair(script, old.replace("!", ""), old=old))[1:] == [STALE, STALE]


def test_a_minified_bundle_is_recognized_by_its_messages(pair):
    assert judged(*pair(MINIFIED, UNCHECKED, "bundle.js"))[1] is STALE


@pytest.mark.parametrize("name", ["../src/files.ts", "webpack://@acme/files/./src/files.ts"])
@pytest.mark.parametrize(("embedded", "expected"), [(OLD, STALE), (EXTENDED, CURRENT)])
def test_the_text_in_a_source_map_decides(pair, name, embedded, expected):
    record = json.dumps({"sources": [name], "sourcesContent": [embedded]})
    url = f"data:application/json;base64,{base64.b64encode(record.encode()).decode()}"
    script = f"run();\n//# sourceMappingURL={url}\n"
    assert judged(*pair(script, EXTENDED, "bundle.js")) == [expected] * 3


@pytest.mark.parametrize("damaged", ["", "[]", '{"sources": 1}', '{"sources": [3]}', "{"])
def test_a_damaged_source_map_is_passed_over(pair, damaged):
    assert judged(*pair(compiled(OLD), UNCHECKED, **{"dist/files.js.map": damaged}))[0] is STALE


def test_the_script_of_another_file_is_not_made_from_the_source(pair):
    script, source = pair("export const files = (list) => list.map(String).sort();", UNCHECKED)
    assert not script.is_made_from(source)
    script, source = pair(compiled(OLD), UNCHECKED, **{"src/legacy/files.ts": OLD})
    assert not script.is_made_from(source)
