"""The check `due`, which demands only what every correct scheduler does."""
