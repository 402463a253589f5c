"""The reference proxy, which pools server connections and routes reads to replicas."""
