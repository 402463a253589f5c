"""Extracts the title, the visible text and the forms from an HTML page."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from html.parser import HTMLParser
from typing import Final

_UNSEEN: Final = frozenset(("script", "style", "title", "template"))
_BUTTONS: Final = frozenset(("submit", "image"))
_NOT_SENT: Final = frozenset(("button", "reset", "file"))


@dataclasses.dataclass(slots=True)
class Form:
    """An HTML form with its default values."""

    action: str
    method: str
    fields: list[tuple[str, str]] = dataclasses.field(default_factory=list)
    """The names and values that are sent if the user changes nothing."""
    buttons: list[tuple[str, str]] = dataclasses.field(default_factory=list)
    """The names and values of the submit buttons, only one of which is sent."""
    names: dict[str, None] = dataclasses.field(default_factory=dict)
    """The names of all fields that can be sent."""

    def filled(self, values: Mapping[str, str]) -> list[tuple[str, str]]:
        """Return the fields to send after filling in the given values.

        The first submit button is pressed unless the values name another.
        """
        pressed = [] if any(name in values for name, _ in self.buttons) else self.buttons[:1]
        kept = [pair for pair in (*self.fields, *pressed) if pair[0] and pair[0] not in values]
        return [*kept, *values.items()]


class Document(HTMLParser):
    """A parsed HTML page."""

    def __init__(self, source: str) -> None:
        super().__init__()
        self.forms: list[Form] = []
        self._title: list[str] | None = None
        self._shown: list[str] = []
        self._inside = ""
        """The open element whose text is hidden or is the value of a field."""
        self._form: Form | None = None
        self._field = ""
        """The name of the open `select` element."""
        self._has_choice = False
        self.feed(source)
        self.close()

    @property
    def title(self) -> str:
        """The title of the page, with whitespace collapsed."""
        return " ".join("".join(self._title or ()).split())

    @property
    def text(self) -> str:
        """The visible text of the page, with whitespace collapsed."""
        return " ".join("".join(self._shown).split())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Record the start of an element."""
        values = {name: value or "" for name, value in attrs}
        if tag in _UNSEEN:
            self._inside = tag
            if tag == "title" and self._title is None:
                self._title = []
                self._inside = "first title"
        elif tag == "form":
            self._form = Form(values.get("action", ""), values.get("method", "get").lower())
            self.forms.append(self._form)
        elif self._form is not None:
            self._take(self._form, tag, values)

    def handle_endtag(self, tag: str) -> None:
        """Record the end of an element."""
        if tag in _UNSEEN or tag == "textarea":
            self._inside = ""
        elif tag == "form":
            self._form = None

    def handle_data(self, data: str) -> None:
        """Add text to the title, a form field or the visible text, depending on the open
        element."""
        if self._inside == "first title" and self._title is not None:
            self._title.append(data)
        elif self._inside in ("textarea", "option") and self._form is not None:
            name, value = self._form.fields.pop()
            is_area = self._inside == "textarea"
            self._form.fields.append((name, value + data if is_area else data.strip()))
            self._inside = "textarea" if is_area else ""
        elif not self._inside:
            self._shown.append(data)

    def _take(self, form: Form, tag: str, values: Mapping[str, str]) -> None:
        """Add a control element to the form."""
        name, value = values.get("name", ""), values.get("value", "")
        kind = values.get("type", "submit" if tag == "button" else "text").lower()
        if tag in ("input", "button", "select", "textarea") and name and kind != "reset":
            form.names[name] = None
        if tag in ("input", "button") and kind in _BUTTONS:
            form.buttons.append((name, value))
        elif tag == "input" and kind in ("checkbox", "radio"):
            if "checked" in values:
                form.fields.append((name, values.get("value", "on")))
        elif tag == "input" and kind not in _NOT_SENT:
            form.fields.append((name, value))
        elif tag == "textarea":
            form.fields.append((name, ""))
            self._inside = tag
        elif tag == "select":
            self._field, self._has_choice = name, False
        elif tag == "option" and ("selected" in values or not self._has_choice):
            if self._has_choice:
                form.fields.pop()
            form.fields.append((self._field, value))
            self._has_choice = True
            self._inside = "" if "value" in values else tag
