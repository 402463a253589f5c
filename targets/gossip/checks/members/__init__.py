"""The check `members`: small clusters of real programs must agree on their membership."""
