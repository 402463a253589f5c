"""The simply typed lambda calculus, with de Bruijn indices. A function type is a pair."""

from typing import Any

Term = tuple[Any, ...]


def type_of(term: Term, context: tuple[object, ...] = ()) -> object:
    match term:
        case "bool", _:
            return "bool"
        case "var", index if index < len(context):
            return context[index]
        case "abs", parameter, body:
            if result := type_of(body, (parameter, *context)):
                return parameter, result
        case "app", function, argument:
            arrow = type_of(function, context)
            if isinstance(arrow, tuple) and arrow[0] == type_of(argument, context):
                return arrow[1]
    return None


def shift(term: Term, by: int, cutoff: int = 0) -> Term:
    match term:
        case "var", index if index >= cutoff:
            return "var", index + by
        case "abs", parameter, body:
            return "abs", parameter, shift(body, by, cutoff + 1)
        case "app", function, argument:
            return "app", shift(function, by, cutoff), shift(argument, by, cutoff)
    return term


def substitute(term: Term, index: int, value: Term) -> Term:
    match term:
        case "var", other if other == index:
            return value
        case "abs", parameter, body:
            return "abs", parameter, substitute(body, index + 1, shift(value, 1))
        case "app", function, argument:
            return "app", substitute(function, index, value), substitute(argument, index, value)
    return term


def step(term: Term) -> Term:
    match term:
        case "abs", parameter, body:
            return "abs", parameter, step(body)
        case "app", ("abs", _, body), argument:
            return shift(substitute(step(body), 0, shift(step(argument), 1)), -1)
        case "app", function, argument:
            return "app", step(function), step(argument)
    return term
