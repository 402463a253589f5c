"""The reference gossip node, with membership tracking and a small replicated store."""
