"""The check `apps`: one application is started, its pages are visited, and its log is read."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shutil
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.release.apps.browser import Answer, Browser, LostError, NoAnswerError
from fuzzfarm.targets.release.apps.complaints import complaints, shown
from fuzzfarm.targets.release.apps.html import Document
from fuzzfarm.targets.release.apps.running import Running
from fuzzfarm.targets.release.apps.settings import EXAMPLE, App, Page, apps, pages
from fuzzfarm.targets.release.project import FILES, Project
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation

SHOWN: Final = 5
"""Defects that a message has; the others are counted."""


@dataclasses.dataclass(frozen=True, slots=True)
class Defect:
    """Something that is not as it should be: where, and what was expected and came."""

    what: str
    detail: str


def check(data: bytes, project: Project) -> str:
    """Figures of the application that `data` names. Violation when something of it is wrong."""
    named = data.decode("utf-8", "replace").partition(" ")[0]
    known = apps(project)
    if not known:
        return f"left out: there is no application: write {EXAMPLE}"
    if named not in known:
        raise FarmError(f"there is no application {named!r}; there are: {', '.join(known)}")
    chosen = known[named]
    kept = project.files("apps") / named
    shutil.rmtree(kept, ignore_errors=True)
    kept.mkdir()
    began_s = time.monotonic()
    with Running(chosen, project, kept) as running:
        up_s = time.monotonic() - began_s
        times_s, found = _tour(running, chosen, kept)
        if found:
            running.keep_logs()
    if found:
        raise _violation(named, found, kept)
    shutil.rmtree(kept)
    slowest_s = max(times_s, default=0.0)
    count = f"{len(times_s)} page{'' if len(times_s) == 1 else 's'}"
    return f"{count}, up in {up_s:.1f} s, the slowest page {slowest_s:.2f} s"


def _tour(running: Running, of: App, kept: pathlib.Path) -> tuple[list[float], list[Defect]]:
    """Visit the pages in order: how long each took, and all that is wrong."""
    browser = Browser(running.port, of.page_s)
    found = [Defect("log of its start", line) for line in _complaints(running, of)]
    times_s = []
    for number, page in enumerate(pages(of), 1):
        browser.baseline.sample()  # here, so that the probe is no part of the page's time
        began_s = time.monotonic()
        answer, defects = _visit(browser, page)
        times_s.append(time.monotonic() - began_s)
        if answer is not None:
            _keep(kept, number, page, answer)
            told = shown(Document(answer.text).text, of.quiet) if "html" in answer.type else []
            defects += [Defect(f"page {page.path}: text", line) for line in told]
        found += defects
        found += [Defect(f"page {page.path}: log", line) for line in _complaints(running, of)]
        code = running.ended()
        if code is not None:
            found.append(Defect(f"page {page.path}: it lives on", f"it ended with {code}"))
        if code is not None or answer is None:
            break  # there is nobody to ask, or each page would take as long
    return times_s, found


def _complaints(running: Running, of: App) -> list[str]:
    """Complaints in what it has logged of the last page, or of its start."""
    running.settle()
    return complaints(running.fresh(), of.quiet)


def _visit(browser: Browser, page: Page) -> tuple[Answer | None, list[Defect]]:
    """What came for a page, or nothing, and what is wrong with it."""
    where = f"page {page.path}"
    follow = not 300 <= page.status < 400
    try:
        if page.form:
            fields = {name: str(value) for name, value in page.form.items()}
            answer = browser.submit(page.path, fields, follow=follow)
        else:
            answer = browser.visit(page.path, follow=follow)
    except NoAnswerError as error:
        return None, [Defect(f"{where}: answer", str(error))]
    except LostError as error:
        return error.shown, [Defect(f"{where}: answer", str(error))]
    return answer, [Defect(f"{where}: {what}", detail) for what, detail in _wrong(page, answer)]


def _wrong(page: Page, answer: Answer) -> Iterator[tuple[str, str]]:
    """What differs from what the page should be, and how."""
    if answer.status != page.status:
        yield "status", f"expected {page.status}, came {answer.status}"
    if page.type and answer.type != page.type.lower():
        yield "type", f"expected {page.type}, came {answer.type or 'none'}"
    if page.type.endswith("json"):
        try:
            json.loads(answer.body)
        except ValueError as error:
            yield "type", f"expected JSON, came {answer.text[:40]!r}: {error}"
    if not page.title and not page.has:
        return
    document = Document(answer.text)
    if page.title and document.title != page.title:
        yield "title", f"expected {page.title!r}, came {document.title!r}"
    for text in page.has:
        if text not in answer.text and text not in document.text:
            yield "text", f"expected {text!r}, came {document.text[:80]!r}"


def _keep(kept: pathlib.Path, number: int, page: Page, answer: Answer) -> None:
    """Write down what came, in the order of the pages."""
    name = re.sub(r"[^A-Za-z0-9]+", "-", page.path).strip("-")[:40] or "front"
    ending = {"text/html": "html", "application/json": "json"}.get(answer.type, "txt")
    (kept / f"{number}-{name}.{ending}").write_bytes(answer.body)


def _violation(named: str, found: list[Defect], kept: pathlib.Path) -> Violation:
    """All that is wrong, in one line, named by what was wrong first."""
    first, *others = found
    told = [first.detail, *(f"{one.what}: {one.detail}" for one in others[: SHOWN - 1])]
    if len(found) > SHOWN:
        told.append(f"and {len(found) - SHOWN} more")
    is_kept = os.environ.get(FILES)
    told.append(f"see {kept}" if is_kept else f"{FILES}=FOLDER keeps its pages and logs")
    return Violation(f"release: {named}: {first.what}", "; ".join(told))
