"""A printed traceback begins with the code under test."""

from fuzzfarm.harness.output.presentation.stacks import from_tested_code

HEAD = "Traceback (most recent call last):\n"
OURS = '  File "/lib/fuzzfarm/harness/workers/replay.py", line 8, in execute\n    run()\n    ^^^\n'
THEIRS = '  File "/shop/cart.py", line 3, in pay\n    rows[0]\n'


def test_only_the_leading_frames_of_the_farm_are_removed():
    rest = f"{THEIRS}{OURS}IndexError\n"
    assert from_tested_code(f"{HEAD}{OURS}{OURS}{rest}") == HEAD + rest


def test_a_traceback_without_other_frames_stays_whole():
    text = f"{HEAD}{OURS}{OURS}Violation: wrong\n"
    assert from_tested_code(text) == text


def test_a_folder_of_the_user_is_not_taken_for_a_library():
    library = OURS.replace("fuzzfarm/harness/workers", "site-packages/hypothesis")
    rest = THEIRS.replace("/shop/", "/shop/tests/hypothesis/") + THEIRS
    assert from_tested_code(HEAD + library + rest) == HEAD + rest
