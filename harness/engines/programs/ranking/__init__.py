"""The rules that rank a failure as a likely bug, a possible bug or a rejection."""
