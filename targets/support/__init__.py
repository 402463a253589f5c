"""Services for all layers: errors, project settings, secrets and temporary folders."""
