;; Traps at once.
(func (export "handler") (unreachable))
