"""Returns the uncompressed file that the middleware would serve for a path."""

import servestatic


def resolve(root, url_path):
    middleware = servestatic.ServeStatic(None, root=root, autorefresh=True)
    static_file = middleware.find_file(url_path)
    if static_file is None:
        return None
    return [file for encoding, file, _ in static_file.alternatives if encoding.pattern == ""][0]
