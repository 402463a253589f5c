"""The code that runs inside a user's Python server, which `sandbox/server_site` loads."""
