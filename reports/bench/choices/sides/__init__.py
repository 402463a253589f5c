"""One runner for each tool: `python -m fuzzfarm.reports.bench.choices.sides.NAME SPEC`."""
