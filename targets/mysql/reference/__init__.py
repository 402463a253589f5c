"""The target's own parsers, and the codec of the protocol that `mysql_proxy` builds on."""
