"""Makes the command of a test keep a partition until the clients have seen its effect.

A schedule has only times, and no time is long enough for an election, since a vote can be split.
"""

from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm
from fuzzfarm.targets.frontends.cluster import trials


def farm_that_heals_after(condition, folder):
    """Return a farm whose trials heal once `condition`, a function of this module, holds."""
    (hooks := folder / "hooks").mkdir()
    name = condition.__name__
    (hooks / "sitecustomize.py").write_text(f"from {__name__} import hold, {name}\nhold({name})\n")
    farm = Farm(folder / "home", folder)
    path = f"{hooks}:{farm.environment()['PYTHONPATH']}"
    return Farm(farm.home, folder, variables={"PYTHONPATH": path})


def hold(condition):
    """Delay the heal of each trial in this process until `condition` holds, or patience ends."""
    play = trials._Trial._play

    def play_and_wait(trial):
        heal = trial._player.heal

        def wait_and_heal():
            trial._idle(PATIENCE_S, lambda: condition(*_sides(trial)))
            heal()

        trial._player.heal = wait_and_heal
        play(trial)

    trials._Trial._play = play_and_wait


def _sides(trial):
    """Return the successful operations since the cut, of the minority and of the majority."""
    (cut,) = (it for it in trial._cluster.timeline if it.text.startswith("partition"))
    minority = trial._player.minority()
    done = [it for it in trial._workload.history if it.outcome == "ok" and it.began_s > cut.time_s]
    return (
        [it for it in done if it.node in minority],
        [it for it in done if it.node not in minority],
    )


def both_sides_wrote(minority, majority):
    """Return whether each side has acknowledged a key that is written only once."""
    return all(any(it.key.startswith("k") for it in side) for side in (minority, majority))


def minority_read_after_a_write(minority, majority):
    """Return whether the minority has read a key after the majority overwrote it."""
    reads = [it for it in minority if it.kind == "read"]
    writes = [it for it in majority if it.kind == "write"]
    return any(
        read.key == write.key and write.ended_s < read.began_s for write in writes for read in reads
    )
