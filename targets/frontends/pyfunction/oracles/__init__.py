"""The oracles that judge a function's result or its time, beyond its errors."""
