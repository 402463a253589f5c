"""The BER decoder of pyasn1 rejects invalid bytes only with `PyAsn1Error`."""

import contextlib

from hypothesis import given
from hypothesis import strategies as st
from pyasn1.codec.ber.decoder import decode
from pyasn1.error import PyAsn1Error


@given(st.binary())
def test(data: bytes) -> None:
    with contextlib.suppress(PyAsn1Error):
        decode(data)
