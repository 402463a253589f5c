"""The check `apps`, which starts one application, visits its pages and reads its log."""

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
from fuzzfarm.targets.release.apps.running import RunningApp
from fuzzfarm.targets.release.apps.settings import EXAMPLE, App, Page, apps, pages
from fuzzfarm.targets.release.project import FILES, Project
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

SHOWN: Final = 5
"""The most defects that a message lists. The rest are only counted."""


@dataclasses.dataclass(frozen=True, slots=True)
class Defect:
    """One problem in an application: its location and kind, and the expected and actual values."""

    what: str
    detail: str
    key: str = ""
    """The text that replaces `what` in the crash ID, if any."""


def check(data: bytes, project: Project) -> str:
    """Test the application that `data` names. Return its measurements or raise a violation."""
    named = data.decode("utf-8", "replace").partition(" ")[0]
    known = apps(project)
    if not known:
        return f"skipped: no application is configured; add one, such as {EXAMPLE}"
    if named not in known:
        raise FarmError(f"there is no application {named!r}; choose from: {', '.join(known)}")
    chosen = known[named]
    kept = project.files("apps") / named
    shutil.rmtree(kept, ignore_errors=True)
    kept.mkdir()
    began_s = time.monotonic()
    with RunningApp(chosen, project, kept) as running:
        up_s = time.monotonic() - began_s
        times_s, found = _tour(running, chosen, kept)
        if found:
            running.keep_logs()
    if found:
        raise _violation(named, found, kept)
    shutil.rmtree(kept)
    slowest_s = max(times_s, default=0.0)
    count = f"{len(times_s)} page{'' if len(times_s) == 1 else 's'}"
    return f"{count}, started in {up_s:.1f} s, slowest page {slowest_s:.2f} s"


def _tour(running: RunningApp, of: App, kept: pathlib.Path) -> tuple[list[float], list[Defect]]:
    """Visit the pages in order, and return the seconds that each took and all defects."""
    browser = Browser(running.port, of.page_s)
    found = [
        Defect("startup log", line, key="log of its start") for line in _complaints(running, of)
    ]
    times_s = []
    for number, page in enumerate(pages(of), 1):
        note("request", f"submit a form at {page.path}" if page.form else f"GET {page.path}")
        browser.baseline.sample()  # sample first, so that the load probe is not timed with the page
        began_s = time.monotonic()
        answer, defects = _visit(browser, page)
        times_s.append(time.monotonic() - began_s)
        if answer is not None:
            _keep(kept, number, page, answer)
            items = shown(Document(answer.text).text, of.quiet) if "html" in answer.type else []
            defects += [Defect(f"page {page.path}: text", line) for line in items]
        found += defects
        found += [Defect(f"page {page.path}: log", line) for line in _complaints(running, of)]
        code = running.ended()
        if code is not None:
            found.append(
                Defect(
                    f"page {page.path}: the application exited",
                    f"exit code {code}",
                    key=f"page {page.path}: it lives on",
                )
            )
        if code is not None or answer is None:
            break  # the application has exited, or every further page would time out too
    return times_s, found


def _complaints(running: RunningApp, of: App) -> list[str]:
    """Return the errors and warnings logged since the previous call, once the application is
    idle."""
    running.settle()
    return complaints(running.fresh(), of.quiet)


def _visit(browser: Browser, page: Page) -> tuple[Answer | None, list[Defect]]:
    """Request a page, and return the response, if any, and its defects."""
    where = f"page {page.path}"
    follow = not 300 <= page.status < 400
    try:
        if page.form:
            fields = {name: str(value) for name, value in page.form.items()}
            answer = browser.submit(page.path, fields, follow=follow)
        else:
            answer = browser.visit(page.path, follow=follow)
    except NoAnswerError as error:
        return None, [Defect(f"{where}: request failed", str(error), key=f"{where}: answer")]
    except LostError as error:
        return error.shown, [Defect(f"{where}: request failed", str(error), key=f"{where}: answer")]
    return answer, [Defect(f"{where}: {what}", detail) for what, detail in _wrong(page, answer)]


def _wrong(page: Page, answer: Answer) -> Iterator[tuple[str, str]]:
    """Yield the kind and details of each difference between the response and the page's
    settings."""
    if answer.status != page.status:
        yield "status", f"expected {page.status}, got {answer.status}"
    if page.type and answer.type != page.type.lower():
        yield "type", f"expected {page.type}, got {answer.type or 'none'}"
    if page.type.endswith("json"):
        try:
            json.loads(answer.body)
        except ValueError as error:
            yield "type", f"expected JSON, got {answer.text[:40]!r}: {error}"
    if not page.title and not page.has:
        return
    document = Document(answer.text)
    if page.title and document.title != page.title:
        yield "title", f"expected {page.title!r}, got {document.title!r}"
    for text in page.has:
        if text not in answer.text and text not in document.text:
            yield "text", f"expected {text!r}, got {document.text[:80]!r}"


def _keep(kept: pathlib.Path, number: int, page: Page, answer: Answer) -> None:
    """Save the body of a response in a file that is numbered in the order of the pages."""
    name = re.sub(r"[^A-Za-z0-9]+", "-", page.path).strip("-")[:40] or "front"
    ending = {"text/html": "html", "application/json": "json"}.get(answer.type, "txt")
    (kept / f"{number}-{name}.{ending}").write_bytes(answer.body)


def _violation(named: str, found: list[Defect], kept: pathlib.Path) -> Violation:
    """Return a violation that lists the defects on one line and is named after the first."""
    first, *others = found
    items = [first.detail, *(f"{one.what}: {one.detail}" for one in others[: SHOWN - 1])]
    if len(found) > SHOWN:
        items.append(f"and {len(found) - SHOWN} more")
    is_kept = os.environ.get(FILES)
    items.append(f"see {kept}" if is_kept else f"{FILES}=FOLDER keeps the pages and logs")
    return Violation(
        f"release: {named}: {first.what}",
        "; ".join(items),
        key=f"release: {named}: {first.key or first.what}",
    )
