"""Closes or comments on the open issues whose crashes no run replays any more."""
