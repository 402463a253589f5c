"""The adapters of the implementations under test, and the checks that suit only one."""


def __getattr__(name: str) -> object:
    """Return `of_entry`, which the tests that earlier versions exported import from here."""
    if name != "of_entry":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    # The adapters import most of this package, so they are loaded only on demand.
    from fuzzfarm.targets.kv.subjects.adapters import of_entry

    return of_entry
