"""The implementation of the GitHub Action that `action.yml` defines."""
