"""A set of integers in a B-tree, which splits full nodes on the way down."""

import bisect
import dataclasses

DEGREE = 3


@dataclasses.dataclass
class Node:
    keys: list[int]
    children: list["Node"]

    def split(self, at: int) -> None:
        child = self.children[at]
        self.keys.insert(at, child.keys[DEGREE - 1])
        self.children.insert(at + 1, Node(child.keys[DEGREE:], child.children[DEGREE:]))
        del child.keys[DEGREE - 1 :], child.children[DEGREE:]


class Tree:
    def __init__(self) -> None:
        self.root, self.size = Node([], []), 0

    def __contains__(self, key: int) -> bool:
        node = self.root
        while node.children and key not in node.keys:
            node = node.children[bisect.bisect(node.keys, key)]
        return key in node.keys

    def add(self, key: int) -> None:
        if len(self.root.keys) == 2 * DEGREE - 1:
            self.root = Node([], [self.root])
            self.root.split(0)
        node = self.root
        while key not in node.keys:
            at = bisect.bisect(node.keys, key)
            if not node.children:
                node.keys.insert(at, key)
                self.size += 1
            elif len(node.children[at].keys) == 2 * DEGREE - 1:
                node.split(at)
            else:
                node = node.children[at]
