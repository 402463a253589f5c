"""Connects the package to the target `path`."""

from whitenoise import WhiteNoise


def resolve(root, url_path):
    """Return the uncompressed file that the package would serve."""
    found = WhiteNoise(None, root=str(root), autorefresh=True).find_file(url_path)
    return found and next(path for coding, path, _ in found.alternatives if not coding.pattern)
