"""The search for programs: what is known about a package, mutations, and the judge of errors."""
