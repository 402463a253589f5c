"""The time zones of probes, and the years of their unusual clock changes."""

from __future__ import annotations

from typing import Final

ZONES: Final = (
    "Europe/Berlin", "America/New_York", "Europe/London", "Asia/Hebron", "America/Sao_Paulo",
    "Australia/Lord_Howe", "Africa/Cairo", "Asia/Tehran", "Pacific/Apia", "America/Havana",
    "Asia/Beirut", "Europe/Dublin", "Africa/Casablanca", "America/St_Johns", "Asia/Kathmandu",
    "Pacific/Chatham", "Antarctica/Troll", "America/Asuncion", "Asia/Amman", "UTC",
    "Europe/Moscow", "America/Santiago", "Pacific/Auckland", "America/Nuuk", "Atlantic/Azores",
    "Asia/Gaza", "Asia/Damascus", "Africa/Windhoek", "America/Caracas", "Asia/Pyongyang",
    "Pacific/Fakaofo", "Australia/Adelaide", "America/Scoresbysund", "Asia/Kolkata",
    "Pacific/Kiritimati", "America/Los_Angeles", "Pacific/Norfolk", "Europe/Istanbul",
)  # fmt: skip
"""Time zones whose clocks change by half an hour, two hours or a day, at midnight, with negative
daylight saving time, or not at all.
"""
UNUSUAL_YEARS: Final = (
    ("Europe/Berlin", 2022),
    ("America/New_York", 2022),
    ("Asia/Hebron", 2022),
    ("America/Sao_Paulo", 2018),
    ("Australia/Lord_Howe", 2022),
    ("America/St_Johns", 2010),
    ("America/Havana", 2022),
    ("Asia/Beirut", 2022),
    ("Pacific/Apia", 2011),
    ("Asia/Amman", 2021),
    ("Antarctica/Troll", 2022),
    ("Africa/Casablanca", 2022),
    ("Europe/Dublin", 2022),
    ("Asia/Tehran", 2021),
    ("Africa/Cairo", 2023),
    ("America/St_Johns", 2009),
    ("Pacific/Chatham", 2022),
    ("America/Asuncion", 2023),
    ("Europe/London", 2022),
    ("Asia/Pyongyang", 2018),
    ("America/Caracas", 2007),
    ("America/Santiago", 2022),
    ("America/Scoresbysund", 2024),
    ("Atlantic/Azores", 2022),
    ("Asia/Gaza", 2010),
    ("America/St_Johns", 2008),
    ("America/St_Johns", 2007),
    ("Pacific/Fakaofo", 2011),
)
"""Zones and years, each with one kind of clock change that packages have handled wrongly."""
