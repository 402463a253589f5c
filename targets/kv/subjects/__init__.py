"""The adapters of the implementations under test."""
