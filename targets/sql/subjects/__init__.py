"""The adapters of the implementations under test, and the checks that suit only one."""
