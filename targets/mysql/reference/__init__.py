"""The reference client: a MySQL packet codec whose memory use is bounded by the bytes received."""
