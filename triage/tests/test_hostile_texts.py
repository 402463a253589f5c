"""Text from subjects and logs is shown or escaped, whatever its language and characters."""

from __future__ import annotations

import dataclasses
import json
from pathlib import Path

import pytest

from fuzzfarm.harness.crashes.crash import Occurrence
from fuzzfarm.harness.crashes.store import record
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.tests.examples import EXAMPLES
from fuzzfarm.harness.tests.farm import write_project
from fuzzfarm.triage.tests.barrage import Ended, fire, fire_each, of_crash, of_home, verbs
from fuzzfarm.triage.tests.hostile import check, ids, new_home, occurrence

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Create a project with the target of the crashes."""
    return write_project(tmp_path_factory.mktemp("project"), {"once": EXAMPLES["once"]})


QUOTES = {
    "English": "can’t read “value”",
    "German": "ungültiger Wert „größer“",
    "French": "valeur « trop grande »",
    "Russian": "неверное значение «слишком»",
    "Japanese": "「値」が正しくありません『大』",
    "Chinese": "值“太大”無效《書》",
    "Arabic": "قيمة غير صالحة «كبيرة»",
    "Hebrew": "ערך ״גדול״ אינו חוקי",
    "Swedish": "felaktigt värde ”för stort”",
    "Polish": "zła wartość „za duża” ‚x’ ‹y›",
    "full-width": "\uff02ｖａｌｕｅ\uff02 ｉｓ \uff07ｂａｄ\uff07",
    "marks": "\u200fשלום\u200e \u202eabc\u202c \u2066x\u2069 \ufeff\u200b\u00ad",
    "controls": "\x00\x07\x1b[2J\x1b]0;title\x07\x9b31m\r\n\x85\u2028\u2029",
    "surrogates": "\ud800 \udfff \udc80",
    "markup": "</script><b>&amp;]]> ``` | [x](javascript:1) {{x}} %s %n",
    "quotes": "'\"`´\\' \\\" '''  \"\"\" \\",
}


ALL = "all of them"


def occurrence_with(text: str) -> Occurrence:
    """Return an occurrence with this text in every field that a subject controls."""
    frames = (
        Frame("examples.once.subject", text, 5, f"/{text}/{text}.py"),
        Frame(f"examples.once.subject.{text}", "read", 6, text),
    )
    failure = Failure("exception", f"Bad{text}", text, text, frames, text=f"Traceback:\n{text}\n")
    failure = dataclasses.replace(failure, chain=(dataclasses.replace(failure, text=""),))
    return dataclasses.replace(
        occurrence(b"texts", "texts"),
        failure=failure,
        requirements=(text,),
        run=f"run {text}",
    )


RUNNING = ("verify", "minimize", "bisect", "keep")
"""The slow subcommands, which get all texts at once."""


@pytest.fixture(scope="module")
def shown(
    project: Path, tmp_path_factory: pytest.TempPathFactory
) -> dict[str, list[tuple[list[str], Ended]]]:
    """Run every subcommand on a crash with each text, in one process."""
    commands: dict[str, list[list[str]]] = {}
    for language in (*QUOTES, ALL):
        home = new_home(tmp_path_factory.mktemp("homes") / "home")
        first, root = ids(home)[0], str(home.root)
        crash, _ = record(home, occurrence_with(QUOTES.get(language, "".join(QUOTES.values()))))
        chosen = [verb for verb in verbs() if verb not in RUNNING or language == ALL]
        commands[language] = [
            *(one for verb in chosen for one in of_crash(verb, crash.id, first, home.root)),
            *(one for verb in chosen for one in of_home(verb, home.root)),
            *(
                ["export", crash.id, "--home", root, "--format", form]
                for form in ("json", "sarif", "junit", "markdown", "pytest")
            ),
            ["list", "--home", root, "--json"],
            ["show", "--home", root, "--json", crash.id],
            ["import", "--json", root, "--home", f"{root}-3"],
        ]
    ended = fire_each(project, commands)
    # What was accepted, merged and split stays in the project.
    (project / "examples" / "once" / "corpus" / "rulings.json").unlink(missing_ok=True)
    return ended


@pytest.mark.parametrize("language", [*QUOTES, ALL])
def test_texts_of_a_subject_are_harmless(
    shown: dict[str, list[tuple[list[str], Ended]]], language: str
) -> None:
    """Any text is shown or escaped, never raw, and JSON output stays valid."""
    for command, ended in shown[language]:
        context = f"{' '.join(command)}\n{ended.stdout}{ended.stderr}"
        check(ended, context)
        if {"--json", "json", "sarif"} & {*command} and ended.stdout:
            json.loads(ended.stdout, parse_constant=_refuse)


def _refuse(constant: str) -> None:
    raise AssertionError(f"{constant} is no JSON")


LOGS = {
    "English": "2026-01-02 12:00:00 ERROR {}",
    "German": "02.01.2026 12:00:00 FEHLER – {}",
    "French": "[02/01/2026 à 12 h 00] « erreur » : {}",
    "Russian": "02.01.2026 12:00:00 ОШИБКА: {}",
    "Japanese": "2026年01月02日 12時00分00秒 【エラー】 {}",
    "Chinese": "2026年1月2日 错误： {}",
    "Arabic": "٢٠٢٦-٠١-٠٢ خطأ: {}",
    "Hebrew": "\u200f2026-01-02 שגיאה: {}",
    "Swedish": "”fel” 2026-01-02: {}",
    "Polish": "„błąd” 2026-01-02: {}",
    "full-width": "２０２６－０１－０２　ＥＲＲＯＲ　{}",
}


def logged(folder: Path, language: str) -> list[str]:
    """Return the command that reads a traceback in this language, both plain and in a log."""
    message = QUOTES[language]
    lines = [
        "Traceback (most recent call last):",
        f'  File "/srv/{message}/pars’er.py", line 3, in read',
        "    raise ValueError(text)",
        f"ValueError: {message}",
    ]
    plain, log = folder / "plain.txt", folder / f"log {message}.txt".replace("/", "")
    plain.write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")
    prefixed = "".join(f"{LOGS[language].format(line)}\n" for line in lines)
    log.write_text(prefixed, encoding="utf-8")
    return ["fingerprint", str(plain), str(log)]


@pytest.fixture(scope="module")
def named(project: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Ended]:
    """Return the result for the traceback in each language, from one process."""
    commands = [logged(tmp_path_factory.mktemp("logs"), language) for language in LOGS]
    return dict(zip(LOGS, fire(project, commands), strict=True))


@pytest.mark.core
@pytest.mark.parametrize("language", LOGS)
def test_a_traceback_in_any_language(named: dict[str, Ended], language: str) -> None:
    """The failing location is found with any log prefix and any message."""
    ended = named[language]
    check(ended, ended.stdout)
    assert (ended.code, ended.stderr) == (0, ""), ended.stdout
    first, second = (line.split("\t")[1] for line in ended.stdout.splitlines())
    assert "ValueError" in first
    assert first == second
