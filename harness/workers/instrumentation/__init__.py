"""Coverage instrumentation: bytecode patching, counters, comparison hooks and the code cache."""
