"""The guide's kits test code in other languages, through the glue that `fuzz new` writes."""

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import Library
from fuzzfarm.targets.kit.api.tests.samples import OF_GUIDE

pytestmark = pytest.mark.integration

# Each limiter has a fixed window, and forgets the key.
LIMITERS = {
    "javascript": (
        "const slot = Math.floor(Date.now() / this.windowMs);\n"
        "if (slot !== this.slot) [this.slot, this.used] = [slot, 0];\n"
        "return (this.used += units) <= this.limit;",
        ("windowMs) {}", "windowMs) { Object.assign(this, { limit, windowMs }); }"),
    ),
    "go": (
        "slot := time.Now().UnixMilli() / l.windowMs\n"
        "if slot != l.slot { l.slot, l.used = slot, 0 }\n"
        "l.used += units\nreturn l.used <= l.limit, nil",
        ('\t"strings"\n', '\t"strings"\n\t"time"\n'),
        ("struct{}", "struct{ limit, windowMs, slot, used int64 }"),
        ("&Limiter{}", "&Limiter{limit: limit, windowMs: windowMs}"),
    ),
    "rust": (
        "let slot = now_ms() as i64 / self.window_ms;\n"
        "if slot != self.slot { (self.slot, self.used) = (slot, 0) }\n"
        "self.used += units;\nok(self.used <= self.limit)",
        (
            "struct Limiter {}",
            "struct Limiter { limit: i64, window_ms: i64, slot: i64, used: i64 }",
        ),
        ("    Limiter {}", "    Limiter { limit, window_ms, slot: 0, used: 0 }"),
    ),
    "c": (
        "int64_t slot = time(NULL) * 1000 / limiter->window_ms;\n"
        "if (slot != limiter->slot) limiter->slot = slot, limiter->used = 0;\n"
        "return fuzz_bool((limiter->used += units) <= limiter->limit);",
        ("#include <string.h>\n", "#include <string.h>\n#include <time.h>\n"),
        ("int unused;", "int64_t limit, window_ms, slot, used;"),
        (
            "return calloc(1, sizeof(struct fuzz_limiter));",
            "struct fuzz_limiter *made = calloc(1, sizeof *made);\n"
            "made->limit = limit, made->window_ms = window_ms;\nreturn made;",
        ),
    ),
}


def run(tmp_path, target, language, call, *edits):
    farm = programs.empty_project(tmp_path, language)
    for name in ("pyproject.toml", f"fuzz_targets/{target}/__init__.py"):
        (farm.project / name).parent.mkdir(parents=True, exist_ok=True)
        (farm.project / name).write_text(OF_GUIDE[name])
    programs.add_glue(farm, Library(target, language, "", (call,), edits))
    return farm.fuzz("run", target, "--executions", "100", "--seed", "1")


@pytest.mark.nightly
@pytest.mark.parametrize("language", LIMITERS)
def test_a_limiter_that_forgets_the_key_is_found_in_virtual_time(tmp_path, language):
    done = run(tmp_path, "limiter", language, *LIMITERS[language])

    assert done.code == 1, done.stderr
    assert done.stdout.count("breaks the promise allows") == 1
    assert "1 new crash" in done.stdout
    assert "expected: true" in done.stdout
    finding = done.stdout.partition("new, confirmed")[2].partition("expected:")[0]
    assert finding.count("allow(") == 2
    assert "fuzz_targets" not in done.stdout


@pytest.mark.nightly_cases("javascript")
@pytest.mark.parametrize(
    ("language", "call", "shown"),
    [
        (
            "javascript",
            'const clean = line.toString("latin1").replace(/[\\r\\0]/g, "");\n'
            'const [name, value = ""] = clean.split(":");'
            "\nconst trimmed = value.replace(/^[ \\t]+|[ \\t]+$/g, '');\n"
            'return [name.toLowerCase(), trimmed].map((text) => Buffer.from(text, "latin1"));',
            "parseHeader(",
        ),
        (
            "go",
            'parts := strings.Split(string(line)+":", ":")\n'
            'if strings.ContainsAny(parts[1], "\\r\\x00") { return nil, nil }\n'
            'value := strings.Trim(parts[1], " \\t")\n'
            "return [][]byte{[]byte(strings.ToLower(parts[0])), []byte(value)}, nil",
            "parseHeader([]byte(",
        ),
    ],
    ids=["javascript", "go"],
)
def test_a_parser_that_cuts_a_value_at_a_colon_is_found(tmp_path, language, call, shown):
    done = run(tmp_path, "header", language, call)

    assert done.code == 1, done.stderr
    assert "1 new crash" in done.stdout
    assert "breaks the promise values" in done.stdout
    assert shown in done.stdout
