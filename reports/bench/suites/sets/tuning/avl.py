"""Persistent AVL trees. A tree is empty or a triple of a left tree, a key and a right tree."""

import math
from typing import Any

Tree = tuple[Any, ...]


def height(tree: Tree) -> int:
    return 1 + max(height(tree[0]), height(tree[2])) if tree else 0


def tilt(tree: Tree) -> int:
    return height(tree[2]) - height(tree[0])


def keys(tree: Tree) -> list[int]:
    return [*keys(tree[0]), tree[1], *keys(tree[2])] if tree else []


def is_valid(tree: Tree, low: float = -math.inf, high: float = math.inf) -> bool:
    if not tree:
        return True
    left, key, right = tree
    if not low < key < high or abs(tilt(tree)) > 1:
        return False
    return is_valid(left, low, key) and is_valid(right, key, high)


def insert(tree: Tree, new: int) -> Tree:
    if not tree:
        return (), new, ()
    left, key, right = tree
    if new < key:
        return _balance((insert(left, new), key, right))
    if new > key:
        return _balance((left, key, insert(right, new)))
    return tree


def _balance(tree: Tree) -> Tree:
    if tilt(tree) < -1:
        if tilt(tree[0]) < 0:
            ((a, x, b), y, c), z, d = tree
        else:
            (a, x, (b, y, c)), z, d = tree
    elif tilt(tree) > 1:
        if tilt(tree[2]) > 0:
            a, x, (b, y, (c, z, d)) = tree
        else:
            a, x, ((b, y, c), z, d) = tree
    else:
        return tree
    return (a, x, b), y, (c, z, d)
