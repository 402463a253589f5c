"""The server's side of the protocol, which `hostile`, `mysql_proxy` and `sqlite_cluster` share."""
