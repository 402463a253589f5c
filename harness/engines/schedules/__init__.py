"""The schedules engine: generates fault schedules for a real cluster, and shrinks failing ones."""
