"""Printed text can neither control a terminal nor act as a workflow command, in any format."""

from __future__ import annotations

import json
import sys
import xml.etree.ElementTree as ET

import click
import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.tests.leaky import TOKEN, environment, live_parts
from fuzzfarm.targets.support import escaping, output_streams

PIECES = (*":#[ \n\t\r\\a", "::", "##[", "\x1b", "\x7f", "\x85", "\x9b", "\xa0", "\u202e", "\u2028")
HOSTILE = st.lists(st.sampled_from(PIECES)).map("".join)


@pytest.mark.integration
@given(HOSTILE)
def test_escaped_text_has_nothing_live_and_is_escaped_only_once(text: str) -> None:
    shown = escaping.for_terminal(text)
    assert live_parts(shown) == []
    assert escaping.for_terminal(shown) == shown


@pytest.mark.integration
@given(HOSTILE, st.booleans())
def test_json_means_the_same(text: str, only_ascii: bool) -> None:
    shown = output_streams.printable(json.dumps({text: [text]}, indent=1, ensure_ascii=only_ascii))
    assert live_parts(shown) == []
    assert json.loads(shown) == {text: [text]}


@pytest.mark.integration
@given(HOSTILE)
def test_xml_means_the_same(text: str) -> None:
    element = ET.Element("a")
    element.text = text = text.replace("\x1b", "")  # XML has no way to write it
    shown = escaping.for_markup(ET.tostring(element, encoding="unicode"))
    assert live_parts(shown) == []
    assert (ET.fromstring(shown).text or "") == text


def test_ordinary_text_is_left_alone() -> None:
    text = "tests/test_a.py::test_b[1] at [::1]:80\n\t## Größe → 3\n"
    assert output_streams.printable(text) == text


def test_invisible_characters_do_not_hide_a_command() -> None:
    assert escaping.for_terminal("\u200b::a #\u2060#[") == "\u200b:\\x3aa #\u2060#\\x5b"


def test_pieces_of_a_line_are_guarded_together(capsys: pytest.CaptureFixture[str]) -> None:
    with environment(API_TOKEN=TOKEN), output_streams.guarded():
        for piece in (" :", ":error::a #", "#", "[b]\n"):
            click.echo(piece, nl=False)  # it flushes each time
        print(*TOKEN, sep="", end="", file=sys.stderr)
    assert capsys.readouterr() == (" :\\x3aerror::a ##\\x5bb]\n", "***")


def test_masking_changes_only_the_strings_of_json(capsys: pytest.CaptureFixture[str]) -> None:
    with environment(PIN_TOKEN="47110815"), output_streams.guarded():
        click.echo(json.dumps({"count": 47110815, "text": "47110815"}))
    assert json.loads(capsys.readouterr().out) == {"count": 47110815, "text": "***"}


def test_bytes_are_escaped_too(capsys: pytest.CaptureFixture[str]) -> None:
    with output_streams.guarded():
        click.echo(b'["##[a"]\n', nl=False)
        click.echo(b"::a\x1b\x9b")
    assert capsys.readouterr().out == '["##\\u005ba"]\n:\\x3aa\\x1b\\x9b\n'
