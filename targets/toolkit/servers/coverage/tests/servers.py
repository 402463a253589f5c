"""Builds small servers as `coverage = true` does, and talks to them."""

from __future__ import annotations

import pathlib
import socket

from fuzzfarm.harness.jobs.instrumenting import shims
from fuzzfarm.harness.jobs.instrumenting.toolchains import Scope
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.toolkit.binaries import builds

HERE = pathlib.Path(__file__).parent
PASSWORD = b"let me in please"
_SOURCES = f"{HERE}/door.c {HERE}/replies.c"
_BUILDS = {
    "none": ("clang", f"clang {_SOURCES} -o door"),
    "clang": ("clang", f"clang -g -O1 {_SOURCES} -o door"),
    "asan": ("clang", f"clang -g -O1 -fsanitize=address {_SOURCES} -o door"),
    "library": (
        "clang",
        f"clang -O1 -fPIC -shared {HERE}/replies.c -o libreplies.so && "
        f"clang -O1 {HERE}/door.c -L. -lreplies -Wl,-rpath,$PWD -o door",
    ),
    "inline": ("clang", f"clang -fsanitize=fuzzer-no-link {_SOURCES} -o door"),
    "gcc": (
        "gcc",
        f"gcc -O1 -fsanitize=address -c {_SOURCES} && gcc -fsanitize=address *.o -o door",
    ),
    "afl": (
        "afl-clang-fast",
        f"AFL_USE_ASAN=1 AFL_LLVM_LAF_ALL=1 afl-clang-fast {_SOURCES} -o door",
    ),
    "rust": ("cargo", "cargo build --offline && cp target/debug/door ."),
    "go": ("go", "CGO_ENABLED=0 go build"),
}
_FILES = {
    "rust": {
        "Cargo.toml": """package = { name = "door", version = "0.1.0", edition = "2021" }
bin = [{ name = "door", path = "main.rs" }]""",
        "build.rs": "fn main() {}",
        "main.rs": """use std::io::{Read, Write};
fn main() {
    let address = format!("127.0.0.1:{}", std::env::args().nth(1).unwrap());
    for mut client in std::net::TcpListener::bind(address).unwrap().incoming().flatten() {
        let mut buffer = [0; 256];
        let size = client.read(&mut buffer).unwrap_or(0);
        let is_known = &buffer[..size] == "let me in please".as_bytes();
        let _ = client.write_all(if is_known { b"welcome" } else { b"VERSION" });
    }
}""",
    },
    "go": {
        "go.mod": "module door\ngo 1.19\n",
        "main.go": """package main
import ("net"; "os")
func main() {
    listener, _ := net.Listen("tcp", "127.0.0.1:"+os.Args[1])
    for {
        client, _ := listener.Accept()
        buffer := make([]byte, 256)
        if size, _ := client.Read(buffer); string(buffer[:size]) == "let me in please" {
            client.Write([]byte("welcome"))
        }
        client.Close()
    }
}""",
    },
}


def build(name: str, folder: pathlib.Path) -> str:
    """Build a server in the folder unless it is there already, and return its path."""
    program, command = _BUILDS[name]
    require(program)
    if not (folder / "door").exists():
        folder.mkdir(exist_ok=True)
        for file, text in _FILES.get(name, {}).items():
            (folder / file).write_text(text, encoding="utf-8")
        plain = builds.in_shell(command, folder, {})
        is_plain = name in ("none", "afl")
        builds.run(plain if is_plain else shims.instrumented(plain, Scope.ALL, folder), folder)
    return str(folder / "door")


def ask(address: tuple[str, int], request: bytes) -> bytes:
    """Send a request, and return the reply once the server has closed the connection."""
    with socket.create_connection(address, timeout=60) as connection:
        connection.sendall(request)
        connection.shutdown(socket.SHUT_WR)
        with connection.makefile("rb") as replies:
            return replies.read()
