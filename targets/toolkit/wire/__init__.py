"""Support for `Wire` checks: stored message sequences, and boofuzz in a separate process."""
