"""Connects the package to the target `path`."""

from mako.lookup import TemplateLookup


def resolve(root, url_path):
    """Return the file of a template. Every file counts as an empty one, so that all compile."""
    lookup = TemplateLookup([str(root)], input_encoding="latin-1", preprocessor=lambda _: "")
    return lookup.get_template(url_path).filename
