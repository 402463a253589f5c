"""The pytest plugins that are copied into a suite's environment. They import nothing of fuzzfarm.

They must lie in `site-packages`, because Hypothesis draws on the constants of all other modules.
"""
