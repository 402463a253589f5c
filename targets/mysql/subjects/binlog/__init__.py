"""Generates binary log events, together with the values that a reader must decode from them."""
