"""The subcommands of `triage`. Each module defines one click `command`."""
