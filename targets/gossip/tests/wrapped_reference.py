"""The reference node, behind an adapter such as a user would write."""

from fuzzfarm.targets.gossip.reference import node
from fuzzfarm.targets.gossip.subjects.reference import FEATURES


class Node:
    def __init__(self, host, join, secret):
        settings = node.NodeSettings(
            secret=secret, grace_s=FEATURES.keeps_deletions, forget_s=FEATURES.forgets_after
        )
        self.inner = node.Node(host, tuple(join), settings)

    async def run(self):
        await self.inner.run()

    def members(self):
        return self.inner.members()

    def set(self, key, value: bytes, ttl):
        self.inner.store.set(key, value, ttl)

    def get(self, key):
        return self.inner.store.get(key)

    def delete(self, key):
        self.inner.store.delete(key)
