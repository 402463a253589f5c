"""The scheduler's preload, on real TLS connections over loopback."""

import contextlib
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest

from fuzzfarm.harness.distributed import scheduler_preload
from fuzzfarm.harness.distributed.tests.dask_rig import make_certificates, wait_for

pytestmark = [pytest.mark.integration, pytest.mark.core]


@pytest.fixture
def connect(tmp_path):
    """Yield a function that returns the server's and the client's end of a new connection."""
    folder = make_certificates(tmp_path)
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(folder / "scheduler.pem", folder / "scheduler.key")
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname = False
    client.load_verify_locations(folder / "ca.pem")

    def connect():
        with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
            connecting = pool.submit(
                client.wrap_socket, socket.create_connection(listener.getsockname())
            )
            accepted = server.wrap_socket(listener.accept()[0], server_side=True)
            return sockets.enter_context(accepted), sockets.enter_context(connecting.result())

    with contextlib.ExitStack() as sockets:
        yield connect


def fails_to_send(connection):
    try:
        connection.send(b"reply")
    except OSError:
        return True
    return False


def test_a_broken_connection_leaves_the_others_open(connect, monkeypatch):
    for name in scheduler_preload.SOCKET_METHODS:  # restores the methods after the test
        monkeypatch.setattr(ssl.SSLSocket, name, getattr(ssl.SSLSocket, name))
    scheduler_preload.dask_setup(None)
    broken, gone = connect()
    healthy, peer = connect()
    healthy.setblocking(False)

    gone.close()
    wait_for(lambda: fails_to_send(broken))

    buffer = bytearray(5)
    with pytest.raises(ssl.SSLWantReadError):
        healthy.recv_into(buffer)
    peer.sendall(b"hello")
    healthy.setblocking(True)
    healthy.recv_into(buffer)
    assert buffer == b"hello"
