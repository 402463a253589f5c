"""Groups crashes by their probable cause."""
