"""The line that has ended the last call into the code under test."""

import contextlib
import functools
import socket

import pytest

from fuzzfarm.targets.path.inputs.site import system_markers
from fuzzfarm.targets.toolkit import source_lines
from fuzzfarm.targets.toolkit.source_lines import Part


def reject():
    raise ValueError("rejected")


def with_another_handler():
    try:
        return reject()
    except KeyError:
        return None


def with_a_final_clause():
    try:
        return reject()
    finally:
        len("")


def within_a_context():
    with contextlib.nullcontext():
        return reject()


def raising_again():
    try:
        return reject()
    except ValueError:
        len("")
        raise


def handling():
    try:
        return reject()
    except ValueError:
        return None


def yielding_after_a_handler():
    with contextlib.suppress(ValueError):
        reject()
    yield 1


@pytest.mark.parametrize(
    "function", [reject, with_another_handler, with_a_final_clause, within_a_context, raising_again]
)
def test_an_exception_that_is_passed_on_keeps_the_line_that_raised_it(function):
    with source_lines.watching([__name__]) as tracer, pytest.raises(ValueError, match="rejected"):
        function()
    assert (tracer.found.part, tracer.found.code) == (Part.RAISED, 'raise ValueError("rejected")')


def read_if_ready(stream):
    if stream.readable():
        stream.read(1)


def pass_on(stream):
    stream.read(1)


@pytest.mark.parametrize(("function", "module"), [(read_if_ready, __name__), (pass_on, "socket")])
def test_a_timeout_in_another_file_has_the_line_that_decided_to_wait(function, module):
    silent, reader = socket.socketpair()
    reader.settimeout(0.001)
    with silent, reader, reader.makefile("rb") as stream:
        with source_lines.watching([__name__, "socket"]) as tracer, pytest.raises(TimeoutError):
            function(stream)
        assert (tracer.found.part, tracer.found.module) == (Part.RAISED, module)


def test_a_function_that_handles_an_exception_has_returned():
    with source_lines.watching([__name__]) as tracer:
        handling()
    assert (tracer.found.part, tracer.found.code) == (Part.RETURNED, "return None")


def test_a_generator_that_handles_an_exception_has_returned():
    values = yielding_after_a_handler()
    with source_lines.watching([__name__]) as tracer:
        next(values)
    assert (tracer.found.part, tracer.found.code) == (Part.RETURNED, "yield 1")


@functools.cache
def remembering():
    return 1


def test_only_the_caches_that_the_code_under_test_defines_are_emptied():
    remembering()
    system_markers()
    source_lines.clear_caches([__name__, "fuzzfarm"])
    assert (remembering.cache_info().currsize, system_markers.cache_info().currsize) == (0, 1)
