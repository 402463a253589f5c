"""The reference proxy: many clients share few connections, and reads go to replicas."""
