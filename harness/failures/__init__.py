"""A failing execution as data, and the fingerprint that groups failures into one crash."""
