"""Arithmetic on dates of the Gregorian calendar."""

Date = tuple[int, int, int]


def days_in(year: int, month: int) -> int:
    if month == 2:
        return 29 if year % 4 == 0 and (year % 100 != 0 or year % 400 == 0) else 28
    return 30 if month in (4, 6, 9, 11) else 31


def add_days(date: Date, days: int) -> Date:
    year, month, day = date
    past = year - 1
    days += 365 * past + past // 4 - past // 100 + past // 400
    days += sum(days_in(year, earlier) for earlier in range(1, month))
    return _from_days(days + day - 1)


def _from_days(days: int) -> Date:
    eras, days = divmod(days, 146097)
    centuries, days = divmod(days, 36524)
    cycles, days = divmod(days, 1461)
    years, days = divmod(days, 365)
    year, month = 400 * eras + 100 * centuries + 4 * cycles + years + 1, 1
    if years == 4 or centuries == 4:
        return year - 1, 12, 31
    while days >= days_in(year, month):
        days -= days_in(year, month)
        month += 1
    return year, month, days + 1
