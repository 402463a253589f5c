"""A WSGI application that serves the package's source files."""

import os

from servestatic import ServeStatic

app = ServeStatic(None, root=os.path.join(os.path.dirname(__file__), "servestatic"))
