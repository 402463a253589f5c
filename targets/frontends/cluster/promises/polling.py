"""Asks all running nodes a question at the same time."""

from __future__ import annotations

import concurrent.futures
from collections.abc import Callable, Sequence
from typing import TypeVar

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Node, Rejected, Unreachable

T = TypeVar("T")


def running(cluster: Cluster) -> list[Node]:
    """Return the nodes that are neither down nor paused."""
    return [node for node in cluster.nodes if node.state == "running"]


def ask_all(
    cluster: Cluster, question: Callable[[Node], T], among: Sequence[Node] | None = None
) -> tuple[dict[str, T], dict[str, Exception]]:
    """Return the answers and the errors, each by the node's name.

    With `among`, ask only the running nodes in it.
    """
    nodes = [node for node in running(cluster) if among is None or node in among]
    with concurrent.futures.ThreadPoolExecutor(max(len(nodes), 1)) as pool:
        futures = {node.name: pool.submit(question, node) for node in nodes}
    answers: dict[str, T] = {}
    errors: dict[str, Exception] = {}
    for name, future in futures.items():
        try:
            answers[name] = future.result()
        except (Rejected, Unreachable) as error:
            errors[name] = error
    return answers, errors


def describe(errors: dict[str, Exception]) -> str:
    """Return the first few errors as one line."""
    return "; ".join(f"{name}: {error}" for name, error in list(errors.items())[:3])
