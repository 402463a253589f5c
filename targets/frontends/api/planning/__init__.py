"""Plans sequences of requests that reach the deep states of an API."""
