;; Never ends.
(func (export "handler") (loop $again (br $again)))
