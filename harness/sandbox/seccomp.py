"""Makes the supervisor approve each connection of a child process, through a seccomp filter.

Landlock restricts the network by port only, so it cannot distinguish loopback from other hosts. The
filter suspends `connect` and `sendto` in the process and all its descendants, until a thread of the
supervisor has read the address. That thread must run in the supervisor, because many systems let
only an ancestor read the memory of a process. It also judges the calls of `file_modes`.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import fcntl
import json
import os
import pathlib
import select
import signal
import socket
import struct
import threading
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.sandbox import addresses, file_modes, isolation, libc, rehearsal
from fuzzfarm.harness.sandbox.addresses import DNS_PORT, LOOPBACK
from fuzzfarm.harness.sandbox.denials import Denial, Peer
from fuzzfarm.harness.sandbox.policy import Policy, Rules
from fuzzfarm.targets.support import private_networks


class _Machine(NamedTuple):
    """The audit number of an architecture, and its system call numbers."""

    audit: int
    seccomp: int
    connect: int
    sendto: int


_SET_FLAGS: Final = 0x4008_2104
_WAKE_ON_SAME_CORE: Final = 1
_MACHINE: Final = {
    "x86_64": _Machine(0xC000_003E, 317, 42, 44),
    "aarch64": _Machine(0xC000_00B7, 277, 203, 206),
}.get(os.uname().machine)
_SOCKET: Final = "monitor"
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_ALLOW, _NOTIFY = 0x7FFF_0000, 0x7FC0_0000
_NEXT: Final = 0
_CALL_OFFSET, _ARCHITECTURE_OFFSET, _ADDRESS_OFFSET = 0, 4, 48
"""Positions in `struct seccomp_data`. The address is the fifth argument of `sendto`."""
_Step = tuple[int, int, int, int]
_SET_FILTER: Final = 1
_FLAGS: Final = 4 | 8 | 32
"""SPEC_ALLOW, without which some kernels slow the process down, NEW_LISTENER, and
WAIT_KILLABLE_RECV, which shortens the time in which a signal can interrupt a suspended call."""
_RECEIVE, _SEND = 0xC050_2100, 0xC018_2101
_ADD_DESCRIPTOR, _AND_SEND = 0x4018_2103, 2
_MESSAGE_BYTES: Final = 1 << 17
_REQUEST: Final = struct.Struct("=QIIiIQ6Q")
_RESPONSE: Final = struct.Struct("=QqiI")
_CONTINUE: Final = 1
_PIDFD_OPEN, _PIDFD_GETFD = 434, 438
_DYING: Final = (errno.ESRCH, errno.ENOENT, errno.EBADF)
"""The errors from inspecting the socket of a process that is being killed."""
_RESOLVER: Final = "/run/systemd/resolve/"


class Client(NamedTuple):
    """The process that has installed a filter, and the parts of its policy that apply here."""

    pid: int
    has_network: bool
    is_isolated: bool
    is_application: bool
    has_servers: bool = False
    addresses: Sequence[str] = ()


Blocked = Callable[[Client, int, Denial, bool], None]
"""A function of a client, its suspended process, the denial, and whether a reply was expected."""


def install(policy: Policy, rules: Rules, view: str = "") -> bool:
    """Make this process's connections need approval by the command's monitor.

    `rules` are those of this process, and `view` is a rehearsal's folder. Return whether it worked.
    """
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as monitor:
        try:
            with _socket_path(policy.root) as path:
                monitor.connect(path)
            listener = new_listener([*file_modes.CALLS, *(rehearsal.CALLS if view else ())])
        except OSError:  # a container may forbid seccomp, or have a listener of its own
            return False
        details = [view, rules.writable(), rules.protected()]
        client = Client(
            os.getpid(),
            policy.network,
            policy.is_isolated,
            policy.is_application,
            policy.has_servers,
            policy.addresses,
        )
        socket.send_fds(monitor, [json.dumps([client, *details]).encode()], [listener])
        os.close(listener)
    return True


def new_listener(calls: Sequence[int] = ()) -> int:
    """Install the filter and return the descriptor that receives its requests, or raise OSError.

    `calls` are the numbers of further system calls to suspend.
    """
    if _MACHINE is None:
        raise OSError(errno.ENOSYS, "unknown architecture")
    # A step is an operation, where to go if it holds, where to go if not, and its operand.
    steps = _assembled(
        [
            (_LOAD, _NEXT, _NEXT, _ARCHITECTURE_OFFSET),
            (_JUMP_IF_EQUAL, _NEXT, _ALLOW, _MACHINE.audit),
            (_LOAD, _NEXT, _NEXT, _CALL_OFFSET),
            *((_JUMP_IF_EQUAL, _NOTIFY, _NEXT, call) for call in (*calls, _MACHINE.connect)),
            (_JUMP_IF_EQUAL, _NEXT, _ALLOW, _MACHINE.sendto),
            # `send` is `sendto` without an address, and must stay fast.
            # Each load reads one half of the pointer.
            (_LOAD, _NEXT, _NEXT, _ADDRESS_OFFSET),
            (_JUMP_IF_EQUAL, _NEXT, _NOTIFY, 0),
            (_LOAD, _NEXT, _NEXT, _ADDRESS_OFFSET + 4),
            (_JUMP_IF_EQUAL, _ALLOW, _NOTIFY, 0),
        ]
    )
    code = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *step) for step in steps))
    libc.forbid_new_privileges()
    program = struct.pack("@HP", len(steps), ctypes.addressof(code))
    return libc.call("syscall", _MACHINE.seccomp, _SET_FILTER, _FLAGS, program)


def _assembled(steps: Sequence[_Step]) -> list[_Step]:
    """Append the two results, and turn each jump to one into the number of steps that it skips."""
    program = []
    for index, (operation, if_true, if_false, operand) in enumerate(steps):
        remaining = len(steps) - index - 1
        skipped = {_NEXT: 0, _ALLOW: remaining, _NOTIFY: remaining + 1}
        program.append((operation, skipped[if_true], skipped[if_false], operand))
    return [*program, (_RETURN, 0, 0, _ALLOW), (_RETURN, 0, 0, _NOTIFY)]


class Monitor:
    """The supervisor's side: a thread that answers all filters for as long as the command runs."""

    def __init__(
        self,
        root: str,
        blocked: Blocked,
        closed: Collection[tuple[str, int]] = (),
    ) -> None:
        """Start the thread. In `closed`, the host `LOOPBACK` stands for all of loopback."""
        self._closed = closed
        self._client_of: dict[int, Client] = {}
        self._rules_of: dict[int, Rules] = {}
        self.views: dict[str, rehearsal.PrivateView] = {}
        """The views of the rehearsals, by folder."""
        self._view_of: dict[int, rehearsal.PrivateView | None] = {}
        self._blocked = blocked
        self._root = root
        self._network = private_networks.identity()
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as inbox:
            with _socket_path(root) as path:
                inbox.bind(path)
            descriptor = inbox.detach()
        # The thread inherits the mask. Signals have to interrupt the waits of the main thread.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        try:
            threading.Thread(target=self._serve, args=(descriptor,), daemon=True).start()
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def _serve(self, descriptor: int) -> None:
        inbox, poller = socket.socket(fileno=descriptor), select.poll()
        poller.register(inbox, select.POLLIN)
        while True:
            for ready, events in poller.poll():
                if ready == descriptor:
                    message, listeners, *_ = socket.recv_fds(inbox, _MESSAGE_BYTES, 1)
                    for listener in listeners:
                        self._register(listener, *json.loads(message))
                        os.set_inheritable(listener, False)
                        poller.register(listener, select.POLLIN)
                        with contextlib.suppress(OSError):  # it needs Linux 6.6
                            fcntl.ioctl(listener, _SET_FLAGS, _WAKE_ON_SAME_CORE)
                elif events & select.POLLIN:
                    with contextlib.suppress(OSError):  # the process was interrupted or killed
                        self._answer(ready)
                else:  # every process with this filter has ended
                    poller.unregister(ready)
                    os.close(ready)

    def _register(self, listener: int, client: list[Any], folder: str, *rules: list[str]) -> None:
        self._client_of[listener] = Client(*client)
        self._rules_of[listener] = Rules(*rules)
        view = self._view_of[listener] = self.views.get(folder)
        if view is not None:
            view.rules = self._rules_of[listener]

    def _answer(self, listener: int) -> None:
        request = bytearray(_REQUEST.size)
        fcntl.ioctl(listener, _RECEIVE, request)
        number, pid, _, call, _, _, *arguments = _REQUEST.unpack(request)
        view = self._view_of[listener]
        if call in rehearsal.CALLS or call in file_modes.CALLS:
            result = view.answer(pid, call, arguments) if view and call in rehearsal.CALLS else None
            if result is None and call in file_modes.CALLS:
                is_denied = file_modes.is_forbidden(pid, call, arguments, self._rules_of[listener])
                result = -errno.EACCES if is_denied else None
            _respond(listener, number, result)
            return
        is_connect = _MACHINE is not None and call == _MACHINE.connect
        raw = _memory(pid, *(arguments[1:3] if is_connect else arguments[4:6]))
        error = errno.EACCES
        try:
            error = self._judge(listener, pid, arguments[0], raw)
        finally:
            _respond(listener, number, -error if error else None)

    def _judge(self, listener: int, pid: int, descriptor: int, raw: bytes) -> int:
        """Return the error number for a call with the socket address `raw`, or 0 to allow it."""
        client, address = self._client_of[listener], _address(raw)
        if address in self._closed and _shares_network(pid):
            return errno.ECONNREFUSED  # as if nothing listened there
        if address is not None and _is_named(client, *address):
            return 0
        if address is None or address[0] == LOOPBACK:
            local = _unix_path(raw) if address is None else address[1]
            if client.is_isolated and local is not None:
                return self._judge_local(client, pid, descriptor, local, _packed(raw))
            return 0
        if client.has_network or (is_private := self._stays_private(pid, descriptor, address[0])):
            return 0
        if (view := self._view_of[listener]) is not None:
            view.has_denied_connection = True
        if is_private is not None:
            is_look_up = address[1] == DNS_PORT
            peer = Peer.NAME_SERVER if is_look_up else Peer.REMOTE
            denial = Denial(addresses.shown(*address), peer)
            self._blocked(client, pid, denial, is_look_up or _is_stream(pid, descriptor))
        return errno.EACCES

    def _judge_local(
        self, client: Client, pid: int, descriptor: int, local: int | str, packed: bytes | None
    ) -> int:
        def is_private() -> bool:
            return packed is not None and self._stays_private(pid, descriptor, "::1") is not False

        if isinstance(local, str):
            local = _path_for(pid, local)
        is_resolver = local == DNS_PORT or str(local).startswith(_RESOLVER)
        if is_resolver and client.has_servers:
            return 0  # many servers connect to it at their start, and it holds no data
        reach = isolation.Reach(client.pid, self._root, client.addresses)
        alias = addresses.alias_of(packed)
        peer = isolation.foreign_peer(reach, local, alias, is_private)
        if peer is None:
            return 0
        resource = local if isinstance(local, str) else addresses.shown(alias or "localhost", local)
        if is_resolver:
            self._blocked(client, pid, Denial(resource, Peer.NAME_SERVER), True)
        elif _is_stream(pid, descriptor):  # `getaddrinfo` connects UDP sockets to sort its results
            self._blocked(client, pid, Denial(resource, peer), True)
        return errno.ECONNREFUSED if peer is Peer.ABSENT else errno.EACCES

    def _stays_private(self, thread: int, descriptor: int, host: str) -> bool | None:
        """Return whether a thread's socket leads to a node in a private network.

        Return None for a node's address if the caller is being killed, as nodes often are. That
        call is denied too, but is no attempt to report.
        """
        try:
            copy = _copy_of(thread, descriptor)
        except OSError as error:
            is_node = host == "::1" or host.startswith(f"{private_networks.NETWORK}.")
            return None if is_node and error.errno in _DYING else False
        try:
            return addresses.is_private_peer(host, copy, self._network)
        finally:
            os.close(copy)


def _is_named(client: Client, host: str, port: int) -> bool:
    """Return whether the policy names an address, or a host whose look-up needs it."""
    is_look_up = port == DNS_PORT and str(DNS_PORT) in client.addresses
    return is_look_up or f"{host}:{port}" in client.addresses


def _copy_of(thread: int, descriptor: int) -> int:
    """Return a new descriptor for a socket of another process, or raise OSError."""
    status = pathlib.Path(f"/proc/{thread}/status").read_bytes()
    process = libc.call("syscall", _PIDFD_OPEN, int(status.split(b"\nTgid:")[1].split()[0]), 0)
    try:
        return libc.call("syscall", _PIDFD_GETFD, process, descriptor, 0)
    finally:
        os.close(process)


def _is_stream(thread: int, descriptor: int) -> bool:
    """Return whether a socket of another process is not one for UDP, as far as that is known."""
    try:
        protocol = os.getxattr(f"/proc/{thread}/fd/{descriptor}", "system.sockprotoname")
    except OSError:
        return True
    return not protocol.startswith(b"UDP")


def _respond(listener: int, number: int, result: int | rehearsal.Opened | None) -> None:
    """Complete a suspended call with a file or a negative error number. None lets it continue."""
    if isinstance(result, rehearsal.Opened):
        descriptor, flags = result.descriptor, result.flags & os.O_CLOEXEC
        try:
            request = struct.pack("=QIIII", number, _AND_SEND, descriptor, 0, flags)
            fcntl.ioctl(listener, _ADD_DESCRIPTOR, request)
            return
        except OSError as error:
            result = -(error.errno or errno.EIO)
        finally:
            os.close(descriptor)
    fields = (0, 0, _CONTINUE) if result is None else (0, result, 0)
    fcntl.ioctl(listener, _SEND, _RESPONSE.pack(number, *fields))


def _shares_network(pid: int) -> bool:
    """Return whether a process is in this network namespace, or may be."""
    try:
        return pathlib.Path(f"/proc/{pid}/ns/net").samefile("/proc/self/ns/net")
    except OSError:
        return True


def _unix_path(raw: bytes) -> str | None:
    """Return the path in a socket address, or None unless it is of a Unix socket."""
    if raw[:2] != struct.pack("=H", socket.AF_UNIX):
        return None
    return os.fsdecode(raw[2:3] + raw[3:].partition(b"\0")[0])  # an abstract name begins with NUL


def _path_for(pid: int, path: str) -> str:
    """Return a socket's path in a form that means the same here as in the process that uses it."""
    if path.startswith("/proc/self/"):
        return os.path.realpath(path.replace("self", str(pid), 1))
    if path.startswith(("/", "\0")):
        return path
    return os.path.realpath(f"/proc/{pid}/cwd/{path}")


def _memory(pid: int, pointer: int, size: int) -> bytes:
    """Return a socket address in a process, or nothing if it cannot be read.

    Such an address is allowed, because denying it would also deny loopback.
    """
    try:
        with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:  # noqa: PTH123 - it is faster
            return os.pread(memory.fileno(), min(size & 0xFFFF_FFFF, 128), pointer)
    except (OSError, OverflowError):
        return b""


def _address(raw: bytes) -> tuple[str, int] | None:
    """Return the host and the port of a socket address, or None unless it is of the internet."""
    packed = _packed(raw)
    return None if packed is None else (addresses.host_of(packed), int.from_bytes(raw[2:4]))


def _packed(raw: bytes) -> bytes | None:
    """Return the packed host in a socket address, or None unless it is of the internet."""
    raw = raw.ljust(24, b"\0")
    (family,) = struct.unpack_from("=H", raw)
    return {socket.AF_INET: raw[4:8], socket.AF_INET6: raw[8:24]}.get(family)


@contextlib.contextmanager
def _socket_path(root: str) -> Iterator[str]:
    """Yield a path of the monitor's socket that is short enough, however long `root` is."""
    folder = os.open(root, os.O_PATH)
    try:
        yield f"/proc/self/fd/{folder}/{_SOCKET}"
    finally:
        os.close(folder)
