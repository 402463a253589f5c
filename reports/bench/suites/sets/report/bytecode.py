"""A stack machine, and a verifier that infers the type of a program's single result."""

from typing import Any

OPERATIONS = ("add", "length", "show", "drop", "duplicate", "swap", "rotate", "select")
CONSTANTS = {"one": 1, "word": "a", "true": True}


def verify(program: list[str]) -> str | None:
    types: list[str] = []
    for name in program:
        match name, types:
            case _ if name in CONSTANTS:
                types.append(type(CONSTANTS[name]).__name__)
            case ("add", [*_, "int", "int"] | [*_, "str", "str"]) | ("drop", [*_, _]):
                types.pop()
            case "length", [*_, "str"]:
                types[-1] = "int"
            case "show", [*_, "int"]:
                types[-1] = "str"
            case "duplicate", [*_, a]:
                types.append(a)
            case "swap", [*_, a, b]:
                types[-2:] = b, a
            case "rotate", [*_, a, b, c]:
                types[-3:] = b, c, a
            case "select", [*_, a, b, "bool"] if a == b:
                del types[-2:]
            case _:
                return None
    return types[0] if len(types) == 1 else None


def run(program: list[str]) -> object:
    stack: list[Any] = []
    for name in program:
        match name:
            case "add":
                stack.append(stack.pop(-2) + stack.pop())
            case "length" | "show":
                stack[-1] = len(stack[-1]) if name == "length" else hex(stack[-1])
            case "drop":
                stack.pop()
            case "duplicate":
                stack.append(stack[-1])
            case "swap" | "rotate":
                stack.append(stack.pop(-2 if name == "swap" else -3))
            case "select":
                stack.pop(-1 if stack.pop() else -2)
            case _:
                stack.append(CONSTANTS[name])
    return stack[0]
