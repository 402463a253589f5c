"""The `stress` suite: scenarios for many clients, expiry, compression, tenants and memory
limits."""
