"""Returns the delay that a schedule computes in an application with the time's own zone."""

import celery
import celery.schedules

FIELDS = ("minute", "hour", "day_of_month", "month_of_year", "day_of_week")
_applications = {}


def next_time(expression, after):
    fields = dict(zip(FIELDS, expression.split(), strict=True))
    zone = getattr(after.tzinfo, "key", "UTC")
    if zone not in _applications:
        _applications[zone] = celery.Celery(changes={"timezone": zone}, set_as_current=False)
    application = _applications[zone]
    local = after.astimezone(application.timezone)
    schedule = celery.schedules.crontab(**fields, nowfun=lambda: local, app=application)
    return schedule.remaining_estimate(local)
