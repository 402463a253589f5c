"""The coverage of native targets: measuring it with their engines, and reporting it."""
