"""Form bodies (multipart/form-data and URL-encoded pairs) with their Content-Type."""
