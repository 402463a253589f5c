"""Draws SVG charts with pygal. Colours and fonts come from the page's style sheet."""

from __future__ import annotations

import math
import re
import sys
from collections.abc import Mapping, Sequence
from typing import Any, Final

import pygal
from markupsafe import Markup

# pygal installs an import finder for its maps, which makes Python 3.11 warn at every failed import.
sys.meta_path[:] = [finder for finder in sys.meta_path if type(finder).__module__ != "pygal"]

Points = Sequence[tuple[float, float]]
Values = Sequence[float | None]
"""One value for each night, or None for a night without data."""
LEAST_POINTS: Final = 3
"""The fewest values that get a chart. The tables have the values in any case."""
_PLAIN: Final[dict[str, Any]] = {
    **{"js": [], "css": [], "show_legend": False, "truncate_label": -1},
    **{"width": 360, "height": 190, "margin": 6, "margin_right": 16},
}
_INVISIBLE: Final = re.compile(r"<(desc|title)\b.*?</\1>|(?<=\.\d)\d+(?=[^<>]*>)")
"""Matches elements that only pygal's scripts use, and coordinate digits too fine to be visible."""


def short(number: float) -> str:
    """Format a number compactly, such as `1.2M`."""
    for size, suffix in ((1e9, "G"), (1e6, "M"), (1e3, "k")):
        if number >= size:
            return f"{number / size:.3g}{suffix}"
    return f"{number:.3g}"


def curves(lines: Sequence[Points], marks: Points, alt_text: str, *, by_powers: bool) -> Markup:
    """Draw a line chart that starts at the origin, with circles at `marks`.

    `alt_text` is for screen readers. `by_powers` makes the x axis logarithmic.
    """
    if by_powers:
        *lines, marks = ([(math.log10(max(x, 1)), y) for x, y in it] for it in (*lines, marks))
    xs, ys = (_ticks(max((it[at] for line in lines for it in line), default=0)) for at in (0, 1))
    if by_powers:
        xs = [tick | {"label": short(10 ** tick["value"])} for tick in xs]
    spans = {"xrange": (0, xs[-1]["value"]), "range": (0, ys[-1]["value"])}
    chart = pygal.XY(**_PLAIN, **spans, x_labels=xs, y_labels=ys, show_dots=False)
    for line in lines:
        chart.add("", [(0, 0), *line])
    chart.add("", [*marks], stroke=False, show_dots=True, dots_size=3.5)
    return _drawn(chart, alt_text)


def columns(labels: Sequence[str], parts: Mapping[str, Sequence[int]], alt_text: str) -> Markup:
    """Draw a stacked bar chart of `parts` with one bar per label. At most six labels are shown."""
    ys = _ticks(max(map(sum, zip(*parts.values(), strict=True))))
    chart = pygal.StackedBar(**_PLAIN, range=(0, ys[-1]["value"]), y_labels=ys)
    chart.x_labels = _thinned(labels)
    for name, values in parts.items():
        chart.add(name, [value or None for value in values])
    return _drawn(chart, alt_text)


def lines(labels: Sequence[str], series: Sequence[Values], alt_text: str) -> Markup:
    """Draw a line for each series, with one value per label. A line passes over missing values."""
    ys = _ticks(max(value or 0 for values in series for value in values))
    xs = [{"value": at, "label": label} for at, label in enumerate(_thinned(labels)) if label]
    spans = {"xrange": (0, len(labels) - 1), "range": (0, ys[-1]["value"])}
    chart = pygal.XY(**_PLAIN, **spans, x_labels=xs, y_labels=ys, show_dots=False)
    for values in series:
        chart.add("", [(at, value) for at, value in enumerate(values) if value is not None])
    return _drawn(chart, alt_text)


def has_course(values: Values) -> bool:
    """Return whether there are enough values for a line, and not only zeros."""
    return any(values) and sum(value is not None for value in values) >= LEAST_POINTS


def sparkline(values: Values) -> Markup:
    """Draw a small line with its own scale from zero, so that a small job's course shows too."""
    if not has_course(values):
        return Markup()
    known = {at: value for at, value in enumerate(values) if value is not None}
    top, step = max(known.values()), 90 / (len(values) - 1)
    points = " ".join(f"{at * step:.0f},{19 - 18 * value / top:.1f}" for at, value in known.items())
    return Markup(
        '<svg class="spark" viewBox="0 0 90 20" role="img">'
        '<title>The latest values: {}</title><polyline points="{}"/></svg>'
    ).format(", ".join(f"{value:.0f}" for value in [*known.values()][-10:]), points)


def _thinned(labels: Sequence[str]) -> list[str]:
    """Return the labels with all but six left empty. The last one is kept."""
    every = math.ceil(len(labels) / 6)
    return ["" if (len(labels) - 1 - at) % every else label for at, label in enumerate(labels)]


def _ticks(most: float) -> list[dict[str, Any]]:
    """Return axis ticks at round numbers from 0 to `most` or slightly above."""
    most = max(most, 2)
    power = max(10 ** math.floor(math.log10(most / 5)), 1)
    step = next(power * times for times in (1, 2, 5, 10) if 5 * power * times >= most)
    return [{"value": it, "label": short(it)} for it in range(0, math.ceil(most) + step, step)]


def _drawn(chart: Any, alt_text: str) -> Markup:
    drawing = _INVISIBLE.sub("", chart.render(is_unicode=True).partition("</defs>")[2])
    head = Markup('<svg viewBox="0 0 {width} {height}" role="img" aria-label="{0}">')
    return head.format(alt_text, **_PLAIN) + Markup(drawing)
