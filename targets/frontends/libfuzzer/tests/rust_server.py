"""A Rust server with four cargo-fuzz targets, and a stand-in for the crate libfuzzer-sys.

The stand-in keeps the crate's interface and symbol names, and links the libFuzzer of clang.
"""

from __future__ import annotations

import os
import pathlib
import shutil

import pytest

from fuzzfarm.harness.tests.farm import git

TARGETS = ("frame", "header", "query", "range")
BUG = "fields[2]"
FIX = "fields[1]"
LIBRARY = """\
pub mod range;

pub fn header(data: &[u8]) -> usize {
    let fields: Vec<&[u8]> = data.split(|byte| *byte == b':').collect();
    if fields.len() == 2 { fields[2].len() } else { 0 }
}

pub fn frame(data: &[u8]) -> usize {
    data.iter().filter(|byte| **byte == 0x7e).count()
}

pub fn query(data: &[u8]) -> usize {
    data.split(|byte| *byte == b'&').count()
}
"""
RANGE = """\
#[derive(Debug)]
pub struct Range { pub first: u8, pub last: u8 }

impl Range {
    pub fn length(&self) -> u8 { self.last.saturating_sub(self.first) }
}
"""
BYTES_TARGET = """\
#![no_main]
libfuzzer_sys::fuzz_target!(|data: &[u8]| {{
    std::hint::black_box(server::{}(data));
}});
"""
TYPED_TARGET = """\
#![no_main]
#[derive(Debug)]
struct Input(server::range::Range);

impl libfuzzer_sys::Arbitrary for Input {
    fn arbitrary(data: &[u8]) -> Option<Self> {
        Some(Input(server::range::Range { first: *data.first()?, last: *data.get(1)? }))
    }
}

libfuzzer_sys::fuzz_target!(|input: Input| {
    std::hint::black_box(input.0.length());
});
"""
STAND_IN = """\
use std::{panic, process, sync::OnceLock};

pub trait Arbitrary: Sized {
    fn arbitrary(data: &[u8]) -> Option<Self>;
}

extern "Rust" {
    fn rust_fuzzer_test_input(data: &[u8]);
}

#[export_name = "LLVMFuzzerTestOneInput"]
unsafe extern "C" fn test_input_wrap(start: *const u8, size: usize) -> i32 {
    rust_fuzzer_test_input(std::slice::from_raw_parts(start, size));
    0
}

#[export_name = "LLVMFuzzerInitialize"]
extern "C" fn initialize() -> i32 {
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        report(info);
        process::abort();
    }));
    0
}

pub fn was_described(input: &dyn std::fmt::Debug) -> bool {
    static PATH: OnceLock<Option<String>> = OnceLock::new();
    let path = PATH.get_or_init(|| std::env::var("RUST_LIBFUZZER_DEBUG_PATH").ok());
    path.as_ref().map(|path| std::fs::write(path, format!("{input:#?}\\n")).unwrap()).is_some()
}

#[macro_export]
macro_rules! fuzz_target {
    (|$input:ident: &[u8]| $body:block) => {
        $crate::fuzz_target!(Some, $input, &[u8], $body);
    };
    (|$input:ident: $kind:ty| $body:block) => {
        $crate::fuzz_target!(<$kind as $crate::Arbitrary>::arbitrary, $input, $kind, $body);
    };
    ($decode:expr, $input:ident, $kind:ty, $body:block) => {
        const _: () = {
            #[no_mangle]
            fn rust_fuzzer_test_input(data: &[u8]) {
                if let Some(input) = $decode(data).filter(|it| !$crate::was_described(it)) {
                    __libfuzzer_sys_run(input)
                }
            }

            #[inline(never)]
            fn __libfuzzer_sys_run($input: $kind) $body
        };
    };
}
"""
LINKING = """\
use std::{path::Path, process::Command};

fn main() {
    let arguments = ["-###", "-fsanitize=fuzzer", "-x", "c", "/dev/null"];
    let driver = Command::new("clang").args(arguments).output().expect("clang is needed");
    let words = String::from_utf8(driver.stderr).unwrap();
    let archive = Path::new(words.split('"').find(|it| it.contains("clang_rt.fuzzer")).unwrap());
    let name = archive.file_stem().unwrap().to_str().unwrap();
    println!("cargo:rustc-link-search=native={}", archive.parent().unwrap().display());
    println!("cargo:rustc-link-lib=static={}", &name["lib".len()..]);
    println!("cargo:rustc-link-lib=stdc++");
    println!("cargo:rerun-if-changed=build.rs");
}
"""
PACKAGE = '[package]\nname = "{}"\nversion = "0.1.0"\nedition = "2021"\n'
FUZZ_TABLES = """
[package.metadata]
cargo-fuzz = true

[dependencies]
libfuzzer-sys = { path = "libfuzzer-sys" }
server = { path = ".." }
"""
BIN = '\n[[bin]]\nname = "{0}"\npath = "fuzz_targets/{0}.rs"\ntest = false\n'


def require(*programs: str) -> None:
    """Skip the test if a program is missing, unless FUZZ_REQUIRE=all asks for a failure."""
    missing = [name for name in programs if shutil.which(name) is None]
    if missing and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip(f"{', '.join(missing)} is not installed")


def write(root: pathlib.Path, targets: tuple[str, ...] = TARGETS) -> pathlib.Path:
    """Write the server into a new git repository, without committing it. Return its folder."""
    return repository(root, files(targets))


def files(targets: tuple[str, ...]) -> dict[str, str]:
    """Return the server's files by name."""
    sources = {
        name: TYPED_TARGET if name == "range" else BYTES_TARGET.format(name) for name in targets
    }
    manifest = PACKAGE.format("server-fuzz") + FUZZ_TABLES + "".join(map(BIN.format, targets))
    return {
        ".gitignore": "target\n",
        "Cargo.toml": PACKAGE.format("server"),
        "src/lib.rs": LIBRARY,
        "src/range.rs": RANGE,
        "src/main.rs": "fn main() {}\n",
        "fuzz/Cargo.toml": manifest,
        "fuzz/corpus/header/three": "a:b:c",
        "fuzz/libfuzzer-sys/Cargo.toml": PACKAGE.format("libfuzzer-sys"),
        "fuzz/libfuzzer-sys/build.rs": LINKING,
        "fuzz/libfuzzer-sys/src/lib.rs": STAND_IN,
        **{f"fuzz/fuzz_targets/{name}.rs": text for name, text in sources.items()},
    }


def repository(root: pathlib.Path, files: dict[str, str]) -> pathlib.Path:
    """Write files into a new git repository, and return its folder."""
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, encoding="utf-8")
    git(root, "init", "--quiet", "--initial-branch=main")
    return root


def edit(file: pathlib.Path, old: str, new: str) -> None:
    """Replace a text that must occur in the file."""
    text = file.read_text(encoding="utf-8")
    assert old in text
    file.write_text(text.replace(old, new), encoding="utf-8")


def commit(root: pathlib.Path, message: str) -> str:
    """Commit all files, and return the commit's hash."""
    git(root, "add", "--all")
    git(root, "commit", "--quiet", "--allow-empty", "--message", message)
    return git(root, "rev-parse", "HEAD").strip()
