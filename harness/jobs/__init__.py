"""Jobs (one check on one subject): their environments and the control of their processes."""
