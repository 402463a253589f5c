rules:
  self-repository:
    # Older runners and GitHub Enterprise Server, where fuzzfarm also runs, do not support `$/`.
    disable: true
