def check_name(name: str):
    if len(name) > 1 and name.isascii() and name.isalpha():
        raise AssertionError(
            f"unexpected {name}",
        )
