"""Plays given steps on a state machine of the check `due`."""


def play_on(machine, steps):
    """Return the machine after some steps, each of which is a method's name and arguments."""
    state = machine()
    try:
        for name, *arguments in steps:
            getattr(state, name)(*arguments)
    finally:
        state.teardown()
    return state
