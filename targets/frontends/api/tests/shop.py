"""A small shop with users, as a WSGI and as an ASGI application. `BUGS` selects its faults."""

import asyncio
import itertools
import json
import os

BUGS = os.environ.get("SHOP_BUGS", "").split()
users, products, orders, ids = {}, {}, {}, itertools.count(7_340_033_001)
events = []


def _operation(*parameters, **properties):
    found = {"responses": {"default": {"description": "any"}}}
    found["parameters"] = [
        {"name": it, "in": "path", "required": True, "schema": {"type": "integer"}}
        for it in parameters
    ]
    schema = {"type": "object", "required": list(properties)}
    schema["properties"] = {name: {"type": it} for name, it in properties.items()}
    body = {"required": True, "content": {"application/json": {"schema": schema}}}
    return found | ({"requestBody": body} if properties else {})


DOCUMENT = {
    "openapi": "3.0.3",
    "info": {"title": "shop", "version": "1"},
    "security": [{"token": []}],
    "components": {"securitySchemes": {"token": {"type": "http", "scheme": "bearer"}}},
    "paths": {
        "/products": {"post": _operation(sku="string", label="string")},
        "/products/{id}": {"delete": _operation("id")},
        "/orders": {"post": _operation(product_id="integer"), "get": _operation()},
        "/orders/{id}": {"get": _operation("id"), "delete": _operation("id")},
    },
}


def add_product(body):
    if not (type(body.get("sku")) is type(body.get("label")) is str):
        return 422, "sku and label must be strings"
    if any(it["sku"] == body["sku"] for it in products.values()):
        if "duplicate" in BUGS:
            raise ValueError("the SKU exists")
        return 409, "the SKU exists"
    if "magic" in BUGS and body["label"] == "".join(reversed("ecnaraelc")):
        raise ArithmeticError("the price is negative")
    product = {"id": next(ids), "sku": body["sku"]}
    products[str(product["id"])] = product
    return 201, product


def show_order(order):
    if "dangling" in BUGS:
        return order | {"sku": products[str(order["product_id"])]["sku"]}
    return order


def of_order(method, key, user):
    order = orders.get(key)
    is_allowed = order and (order["user"] == user or f"foreign-{method}" in BUGS)
    if method == "DELETE":  # it succeeds without an effect, too, which is no fault
        return 200, bool(is_allowed and orders.pop(key))
    return (200, show_order(order)) if is_allowed else (404, "no such order")


def answer(method, path, token, text):
    try:
        body = dict(json.loads(text or "{}"))
    except (ValueError, TypeError):
        return 400, "the body is no object"
    if path == "/openapi.json":
        return 200, DOCUMENT
    if path == "/signup":
        return 201, users.setdefault(body["name"], body["password"]) and "welcome"
    if path == "/login":
        is_known = users.get(body["name"]) == body["password"]
        return (200, {"token": f"token-of-{body['name']}"}) if is_known else (401, "who?")
    user = token.removeprefix("Bearer token-of-")
    if user not in users and not ("open" in BUGS and path == "/products"):
        return 401, "log in"
    _, kind, key, *_ = f"{path}/".split("/")
    if kind == "products":
        return (200, products.pop(key, None)) if key else add_product(body)
    if key:
        return of_order(method, key, user)
    if method == "GET":
        return 200, [it for it in orders.values() if it["user"] == user or "foreign-list" in BUGS]
    if str(body.get("product_id")) not in products:
        return 404, "no such product"
    order = {"id": next(ids), "product_id": body["product_id"], "user": user}
    orders[str(order["id"])] = order
    return 201, order


def wsgi(environ, start_response):
    text = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    token = environ.get("HTTP_AUTHORIZATION", "")
    status, value = answer(environ["REQUEST_METHOD"], environ["PATH_INFO"], token, text)
    start_response(f"{status} Status", [("Content-Type", "application/json")])
    return [json.dumps(value).encode()]


async def audit():
    await asyncio.sleep(0)
    raise LookupError("there is no audit log")


async def asgi(scope, receive, send):
    while scope["type"] == "lifespan":
        events.append(event := (await receive())["type"])
        await send({"type": f"{event}.complete"})
        if event == "lifespan.shutdown":
            return
    token = dict(scope["headers"]).get(b"authorization", b"").decode()
    status, value = answer(scope["method"], scope["path"], token, (await receive())["body"])
    if "task" in BUGS and scope["path"] == "/products":
        asyncio.create_task(audit())  # noqa: RUF006 - nobody awaits it, which is the fault
    await send({"type": "http.response.start", "status": status})
    await send({"type": "http.response.body", "body": json.dumps(value).encode()})


def log_in(user, send):
    send("POST", "/signup", json={"name": user, "password": "any"})
    reply = send("POST", "/login", json={"name": user, "password": "any"})
    return {"Authorization": f"Bearer {json.loads(reply.body)['token']}"}
