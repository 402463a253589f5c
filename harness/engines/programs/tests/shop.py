"""A small package with tests and with bugs of several kinds, as the files of a project."""

INIT = '''
"""Prices and carts.

>>> parse("2.50 EUR").cents
250
"""
import collections.abc
import datetime

__all__ = ["Cart", "Price", "ShopError", "due", "load", "parse", "share", "tax", "untested"]


class ShopError(Exception):
    pass


class Price:
    def __init__(self, cents, currency="EUR"):
        self.cents, self.currency = cents, currency

    def __eq__(self, other):
        return isinstance(other, Price) and vars(self) == vars(other)

    def __str__(self):
        return f"{self.cents // 100}.{self.cents % 100} {self.currency}"  # bug: 5 cents


def parse(text):
    """Read a price."""
    amount, _, currency = text.partition(" ")
    whole, _, part = amount.partition(".")
    if not (whole + part).isascii() or not (whole.isdigit() and part.isdigit()) or len(amount) > 30:
        raise ShopError("not a price")
    return Price(int(whole) * 100 + int(part.ljust(2, "0")), currency)


class Cart(collections.abc.Sequence):
    def __init__(self):
        self._items = []

    def add(self, name):
        self._items.append(name)

    def __len__(self):
        return len(self._items)

    def __getitem__(self, index):
        return self._items[index]

    def count(self, name):
        return min(self._items.count(name), 1)  # bug: an item that is added twice


def due(day):
    """Return the same day a year later."""
    return datetime.date(min(day.year + 1, 9999), day.month, day.day)  # bug: 29 February


def load(path):
    """Return the first letter of each line in a file."""
    with open(path, "rb") as file:
        return [line[0] for line in file.read().strip().split(b"\\n") if line != b"#"]  # bug


def share(amount, people):
    """Divide an amount."""
    return round(amount) // max(people, 1)  # it fails only for NaN and infinity


def tax(region):
    """Return the rate of a region."""
    return {"north": 1, "south": 2}[region]


def untested(rows: list[list[int]], *, widest: bool = False):
    """Return the width of a table."""
    return sorted(map(len, rows))[-1] if widest else 0  # bug: no rows
'''
TESTS = """
import datetime
import os
import pathlib

import pytest

import shop


@pytest.mark.parametrize("cents", [110, 250, 1999, 75, 31])
def test_text(cents):
    price = shop.Price(cents)
    assert shop.parse(str(price)) == price


@pytest.mark.parametrize("names", [["tea"], ["tea", "jam"], ["jam", "egg", "tea"]])
def test_cart(names):
    cart = shop.Cart()
    for name in names:
        cart.add(name)
    assert cart.count("tea") == 1


def test_others():
    assert shop.due(datetime.date(2021, 3, 4)).year == 2022
    assert shop.load(str(pathlib.Path(__file__).with_name("items.txt")))
    assert shop.share(10.0, 2) == 5
    assert shop.tax("north") == 1
    with pytest.raises(KeyError):
        shop.tax("west")


def test_failing():
    shop.Price(77, os.environ.get("SHOP_API_TOKEN", "USD"))
    assert False
"""
FILES = {
    "pyproject.toml": '[project]\nname = "shop"\nversion = "1"\n',
    "src/shop/__init__.py": INIT,
    "src/shop/extra.py": "import a_package_that_is_missing\n",
    "tests/test_shop.py": TESTS,
    "tests/items.txt": "tea\njam\n",
}


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder
