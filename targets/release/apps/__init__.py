"""The suite `apps`, which starts your web applications and checks their pages and logs."""
