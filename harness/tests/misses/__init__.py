"""Small parsers whose bugs need an exact size, a wrong length or a way around a known failure."""
