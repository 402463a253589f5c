"""Detects input that reaches a shell, `eval`, unpickling or a path outside its root.

Without a root, only a path that leaves a folder of the code's choice with `..` is reported.
Native code, other processes, a shell's standard input and injected options are not seen.
"""
