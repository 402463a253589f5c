"""The checks of the promises that a cluster's settings make."""
