"""The checks of cron expressions, with the dialects, grammar and strategies that they use."""
