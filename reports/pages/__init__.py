"""The HTML page of a home: one file that needs no network, or served live."""
