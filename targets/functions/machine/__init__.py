"""The check `machine`: functions are deployed, changed and called, beside a model of them."""
