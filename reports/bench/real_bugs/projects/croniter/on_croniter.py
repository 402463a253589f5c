from datetime import datetime

import croniter


def next_time(expression, after):
    times = croniter.croniter(expression, start_time=after)
    return times.get_next(ret_type=datetime)
