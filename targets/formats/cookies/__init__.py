"""HTTP header values: cookies, parameters, weighted lists, ranges, dates and entity tags."""
