import crontab


def next_time(expression, after):
    schedule = crontab.CronTab(expression)
    return schedule.next(after, return_datetime=True, default_utc=True)
