"""The adapters of the subjects, one per module. Each imports its package only when called."""
