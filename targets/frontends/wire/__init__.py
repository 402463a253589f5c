"""Any TCP server, tested with mutations of recorded messages and of their order."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Subject, Target, Wire

ME: Final = "fuzzfarm.targets.frontends.wire"
CHANGES: Final = "sends arbitrary bytes, which may change or delete any data or stop the server"

TARGET = Target(
    subjects={
        "server": Subject(
            adapter=f"{ME}.subjects:configured",
            summary="your own server, as [tool.fuzzfarm.servers.NAME] describes it",
            argument="NAME",
            changes=CHANGES,
            describe=f"{ME}.describing:server",
        ),
        "tcp": Subject(
            adapter=f"{ME}.subjects:at_address",
            summary="your own server, running on this machine and written in any language",
            argument="HOST:PORT",
            changes=CHANGES,
            describe=f"{ME}.describing:address",
        ),
    },
    checks={
        "messages": Wire(
            graph="",
            check=f"{ME}.subjects:check",
            summary="no sequence of messages makes the server die, panic or hang",
        ),
    },
)
