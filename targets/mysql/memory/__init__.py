"""In-memory servers, and adapters that connect real clients to them."""
