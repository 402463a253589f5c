"""The differences between the bytecode of Python's versions that instrumentation depends on."""

import dis
import sys
from typing import Final

IS_KNOWN: Final = sys.version_info < (3, 15)
"""Whether fuzzfarm knows the bytecode instructions of the running Python version."""
SUBSCRIPT: Final = ("BINARY_SUBSCR", 0) if "BINARY_SUBSCR" in dis.opmap else ("BINARY_OP", 26)
"""The instruction for `a[b]`, with its argument. Since Python 3.14 it is an ordinary operator."""
FLAG_BITS: Final = 0 if sys.version_info < (3, 12) else 4 if sys.version_info < (3, 13) else 5
"""The number of low bits in the argument of COMPARE_OP that do not select the operator."""
