"""The check of the estimate: pairs of a run and its continuation; see docs/guides/reach-more-code.md."""
