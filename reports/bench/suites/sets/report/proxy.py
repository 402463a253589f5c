"""The headers that an HTTP proxy forwards. Their names are in lower case."""

HOP_BY_HOP = ("keep-alive", "proxy-authorization", "te", "trailer", "transfer-encoding")


def forward(headers: dict[str, str], client: str) -> dict[str, str]:
    result, options, protocol = {}, [], ""
    for name, value in headers.items():
        if name == "connection":
            options = [option.strip().lower() for option in value.split(",")]
        elif name == "upgrade":
            protocol = value
        elif name not in HOP_BY_HOP:
            result[name] = value
    is_upgrade = False
    for option in options:
        if option == "upgrade":
            is_upgrade = True
        else:
            result.pop(option, None)
    if is_upgrade and protocol == "websocket":
        result |= {"connection": "upgrade", "upgrade": protocol}
    earlier = result.get("x-forwarded-for")
    result["x-forwarded-for"] = f"{earlier}, {client}" if earlier else client
    return result
