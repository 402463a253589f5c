"""The headers of a binary are parsed once for each version of the file."""

import pathlib
import shutil

from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.toolkit.binaries import elf


def test_headers_are_parsed_again_only_after_a_change_or_damage(tmp_path, monkeypatch):
    parsed, usual = [], elf._headers
    monkeypatch.setattr(elf, "_headers", lambda data: parsed.append(data) or usual(data))
    monkeypatch.setattr(user_cache, "folder", lambda: tmp_path / "cache")
    program = pathlib.Path(shutil.copy(shutil.which("true"), tmp_path))
    first, second = elf.read(program), elf.read(program)
    assert (second.is_program, len(parsed)) == (True, 1)
    assert second.section(".text") == first.section(".text") != b""

    (kept,) = (tmp_path / "cache" / user_cache.HEADERS).iterdir()
    kept.write_text("[")
    assert elf.read(program).section(".text") == first.section(".text")

    program.write_bytes(program.read_bytes()[:100])
    assert elf.read(program) is None
