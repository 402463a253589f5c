import cronsim


def next_time(expression, after):
    for time in cronsim.CronSim(expression, after):
        return time
    return None
