"""The reference scheduler: a cron parser, a crash-safe job store and the code that fires jobs."""
