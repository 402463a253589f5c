"""Makes a function or class of the user the subject of a built-in target: `resp@mylib:parse`."""
