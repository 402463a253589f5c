"""The reference runtime: functions in WebAssembly under limits, with rows and secrets guarded."""
