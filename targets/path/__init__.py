"""HTTP path resolution in the static file handlers of eleven servers and a reference resolver."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.path.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import CODE, Fuzz, Inputs, Subject, Target, kit_subject

GRAMMAR: Final = "fuzzfarm.targets.path.inputs.grammar:GRAMMAR"
PATHS: Final = Inputs("paths", grammar="fuzzfarm.targets.path.inputs.grammar:PATHS")
KIT: Final = "fuzzfarm.targets.path.subjects.kit:KIT"
ATTACHED: Final = ("wsgi", "asgi", "tcp", "server")
"""The user's own servers, whose files are unknown."""
RULED: Final = ("reference", "cherrypy")
KNOWN_FILES: Final = (
    "reference",
    "aiohttp",
    "starlette",
    "sanic",
    "litestar",
    "tornado",
    "werkzeug",
    "bottle",
    "flask",
    "cherrypy",
    "twisted",
    "http-server",
)
"""The subjects that serve the test site. On any other subject, `serve` would send no requests."""

_CHECKS: Final = {
    "contain": Fuzz(
        check="fuzzfarm.targets.path.checks.contain:check",
        summary="nothing outside the root is read or revealed, and no redirect leaves the host",
        grammar=GRAMMAR,
        weight=2.0,
        sensitive=True,
    ),
    "policy": Fuzz(
        check="fuzzfarm.targets.path.checks.policy:check",
        summary="access rules apply to the real file, however its name is spelled",
        grammar=GRAMMAR,
        subjects=RULED,
        sensitive=True,
    ),
    "serve": Fuzz(
        check="fuzzfarm.targets.path.checks.serve:check",
        summary="plain requests get exactly the requested file or range",
        grammar=GRAMMAR,
        subjects=(*KNOWN_FILES, *ATTACHED, CODE),
        weight=2.0,
        sensitive=True,
    ),
    "total": Fuzz(
        check="fuzzfarm.targets.path.checks.total:check",
        summary="every request gets a well-formed response that is not a server error",
        grammar=GRAMMAR,
        sensitive=True,
    ),
    "linear": Fuzz(
        check="fuzzfarm.targets.path.checks.linear:check",
        summary="response time grows at most linearly with the length of the request",
        grammar=GRAMMAR,
        subjects=(*KNOWN_FILES, *ATTACHED),
        seeds="linear",
        max_size_bytes=1024,
        timeout_s=20.0,
        weight=1.0,
        sensitive=True,
    ),
}


def _with_resolvers(name: str, check: Fuzz) -> Fuzz:
    """Return a check of servers, whose place the kit's check takes on the user's resolver."""
    if check.subjects is not None and CODE not in check.subjects:
        return check
    of_kit = dataclasses.replace(check, check=f"{KIT}.runners.{name}")
    return dataclasses.replace(check, for_code=of_kit)


TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.path.subjects.reference:server",
            summary="fuzzfarm's resolver, with virtual hosts, access rules and scripts",
            instrument=("fuzzfarm.targets.path.reference.resolver",),
        ),
        "aiohttp": Subject(
            adapter="fuzzfarm.targets.path.subjects.aiohttp:server",
            summary="aiohttp's static routes, with and without symbolic links and listings",
            package="aiohttp",
            instrument=("aiohttp.web_urldispatcher", "aiohttp.web_fileresponse", "aiohttp.helpers"),
            requires=("aiohttp>=3.8",),
        ),
        "starlette": Subject(
            adapter="fuzzfarm.targets.path.subjects.starlette:server",
            summary="Starlette's StaticFiles, with and without HTML mode and symbolic links",
            package="starlette",
            instrument=("starlette.staticfiles", "starlette.responses", "starlette.routing"),
            requires=("starlette>=0.12",),
            pins={"<0.15": ("aiofiles>=0.6",)},
        ),
        "sanic": Subject(
            adapter="fuzzfarm.targets.path.subjects.sanic:server",
            summary="Sanic's static routes, with links, index and listing if the release has them",
            package="sanic",
            instrument=(
                "sanic.mixins.static",
                "sanic.mixins.routes",
                "sanic.response",
                "sanic.handlers",
                "sanic.app",
                "sanic.router",
            ),
            requires=("sanic>=20.12",),
            pins={
                "<21.6": ("sanic-routing>=0.6,<0.7", "setuptools<80"),
                ">=21.6,<22.9": ("sanic-routing>=0.7,<22.9", "setuptools<80", "websockets>=10,<11"),
                ">=22.9,<23.3": ("setuptools<80", "websockets>=10,<11"),
            },
        ),
        "litestar": Subject(
            adapter="fuzzfarm.targets.path.subjects.litestar:server",
            summary="Litestar's static files, with and without HTML mode",
            package="litestar",
            instrument=("litestar.static_files", "litestar.response.file", "litestar.file_system"),
            requires=("litestar>=2.0",),
            pins={"<3": ("sniffio>=1.3",)},  # anyio does not install it
        ),
        "tornado": Subject(
            adapter="fuzzfarm.targets.path.subjects.tornado:server",
            summary="Tornado's StaticFileHandler, with and without an index",
            package="tornado",
            instrument=("tornado.web", "tornado.httputil"),
            requires=("tornado>=6",),
        ),
        "werkzeug": Subject(
            adapter="fuzzfarm.targets.path.subjects.werkzeug:server",
            summary="Werkzeug's SharedDataMiddleware and send_from_directory",
            package="Werkzeug",
            instrument=(
                "werkzeug.middleware.shared_data",
                "werkzeug.utils",
                "werkzeug.security",
                "werkzeug.routing",
                "werkzeug.http",
                "werkzeug.wsgi",
            ),
            requires=("Werkzeug>=0.15",),
        ),
        "bottle": Subject(
            adapter="fuzzfarm.targets.path.subjects.bottle:server",
            summary="Bottle's static_file",
            package="bottle",
            instrument=("bottle",),
            requires=("bottle>=0.12",),
        ),
        "flask": Subject(
            adapter="fuzzfarm.targets.path.subjects.flask:server",
            summary="Flask's static folders and send_from_directory",
            package="Flask",
            instrument=("flask.helpers", "flask.scaffold", "flask.sansio", "flask.app"),
            requires=("Flask>=1.1",),
            pins={
                "<2": ("Werkzeug<2.1", "Jinja2<3.1", "itsdangerous<2.1", "markupsafe<2.1"),
                ">=2,<2.3": ("Werkzeug<3",),
            },
        ),
        "cherrypy": Subject(
            adapter="fuzzfarm.targets.path.subjects.cherrypy:server",
            summary="CherryPy's tools.staticdir with cheroot's request parser",
            package="CherryPy",
            instrument=("cherrypy.lib.static", "cherrypy.lib.httputil", "cherrypy.lib.cptools"),
            requires=("CherryPy>=18.7",),
            pins={"<18.9": ("setuptools<80",)},
        ),
        "twisted": Subject(
            adapter="fuzzfarm.targets.path.subjects.twisted:server",
            summary="twisted.web's static.File",
            package="Twisted",
            instrument=(
                "twisted.web.static",
                "twisted.web.resource",
                "twisted.web.util",
                "twisted.web.server",
                "twisted.python.filepath",
            ),
            requires=("Twisted>=20.3",),
        ),
        "http-server": Subject(
            adapter="fuzzfarm.targets.path.subjects.stdlib:server",
            summary="the standard library's SimpleHTTPRequestHandler",
            instrument=("http.server",),
        ),
        "wsgi": Subject(
            adapter="fuzzfarm.targets.path.subjects.attached:wsgi_app",
            summary="your WSGI application",
            is_application=True,
            argument="MODULE:APP",
        ),
        "asgi": Subject(
            adapter="fuzzfarm.targets.path.subjects.attached:asgi_app",
            summary="your ASGI application",
            is_application=True,
            argument="MODULE:APP",
        ),
        "tcp": Subject(
            adapter="fuzzfarm.targets.path.subjects.attached:server_at",
            summary="your HTTP server, running on this machine",
            argument="HOST:PORT",
        ),
        "server": Subject(
            adapter="fuzzfarm.targets.path.subjects.configured_server:server",
            summary="your HTTP server, with its command or address in pyproject.toml",
            argument="NAME",
            describe="fuzzfarm.targets.path.subjects.server_description:described",
        ),
        CODE: kit_subject("path", KIT, "your resolver: resolve(root, url_path)", PATHS),
    },
    checks={name: _with_resolvers(name, check) for name, check in _CHECKS.items()},
    faults=FAULTS,
    explainer="fuzzfarm.targets.path.explaining.explainer:EXPLAINER",
)
