"""Records the calls that a project's tests and examples make into its package."""
