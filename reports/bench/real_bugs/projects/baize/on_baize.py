"""Connects the package to the target `path`."""

from pathlib import Path

from baize.exceptions import HTTPException
from baize.wsgi import Files, Response

FILES = Files(Path(__file__).parent / "public")


def app(environ, start_response):
    """Serve the folder `public`, and turn the package's errors into responses."""
    try:
        return FILES(environ, start_response)
    except HTTPException as error:
        return Response(error.status_code, error.headers)(environ, start_response)
