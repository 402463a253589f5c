"""Files crashes as GitHub issues. Pure functions plan the actions, and a thin client runs them."""
