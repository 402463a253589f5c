"""A short input cannot describe a stream whose reading would take gigabytes of copies."""

import pytest

from fuzzfarm.targets.mysql.inputs import dialog, framing
from fuzzfarm.targets.mysql.inputs.dialog import GROWTH, LARGE, Padding

SMALL = (b"\x0e", 0)
PADDED = (b"\x0e", GROWTH.index(Padding(value=65536)))
HUGE = (b"\x0e", LARGE)


@pytest.mark.parametrize(
    ("packets", "count", "is_costly"),
    [
        ([SMALL] * 500, 500, False),
        ([PADDED] * 3, 3, False),
        ([PADDED] * 800, 77, True),
        ([SMALL, SMALL, HUGE], 4, True),
        ([SMALL] * 500 + [HUGE], 500, True),
    ],
)
def test_the_work_of_a_stream_is_bounded(packets, count, is_costly):
    data = dialog.enlarged(dialog.write(bytes(4), packets))
    found, rest = framing.split(framing.wire(data))
    assert (len(found), rest, framing.is_costly(data)) == (count, b"", is_costly)
