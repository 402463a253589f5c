"""The generated part of the glue offers the operations that the user's file defines."""

import re

import pytest

from fuzzfarm.targets.kv.subjects.program import INTERFACES
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.program import settings
from fuzzfarm.targets.toolkit.program.glue import generated

RUST = """
impl Helper {
    fn open(path: &str) -> Helper { Helper }
}
impl Store {
    fn new() -> Store { Store("fn ttl(") }
    async fn get(&mut self, key: &str) -> Reply { todo!() }
    // fn keys(&mut self) -> Reply
}
"""
GO = """
func newStore() *Store { return nil }
func (s *Store) setWithTTL(key string, value []byte, ttlMs int64) (any, error) {}
func (h helper) keys() {}
/* func (s *Store) clear() (any, error) */
"""


def refreshed(folder, name, source):
    (folder / "Cargo.toml").touch()
    (folder / name).write_text(source)
    program = settings.read({"command": ["./a"], "glue": name}, folder, "")
    generated.refresh(program, INTERFACES)
    return folder / program.glue_files[1]


@pytest.mark.parametrize(
    ("name", "source", "listed"),
    [
        pytest.param("main.rs", RUST, {"new", "get", "close"}, id="rust"),
        pytest.param("main.go", GO, {"new", "set_with_ttl", "close"}, id="go"),
    ],
)
def test_comments_texts_and_other_types_define_nothing(tmp_path, name, source, listed):
    text = refreshed(tmp_path, name, source).read_text()
    assert set(re.findall(r"\bstore\.(\w+)", text)) == listed


def test_an_edited_file_is_repaired_and_a_current_one_keeps_its_time(tmp_path):
    file = refreshed(tmp_path, "main.go", GO)
    text, before = file.read_text(), file.stat()
    assert refreshed(tmp_path, "main.go", GO).stat().st_ino == before.st_ino
    file.write_text("older")
    assert refreshed(tmp_path, "main.go", GO).read_text() == text


def test_a_file_without_any_operation_is_a_mistake(tmp_path):
    with pytest.raises(FarmError, match=r"main\.go does not define store\.new"):
        refreshed(tmp_path, "main.go", "package main")
