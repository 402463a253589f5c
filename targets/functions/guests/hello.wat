;; Greets the `name` in the body, or the world.
(data (i32.const 0) "body.name")
(data (i32.const 16) "{\"message\": \"Hello, World!\"}")

(func (export "handler") (local $size i32)
  (call $put (i32.const 16) (i32.const 20))
  (local.set $size (call $event (i32.const 0) (i32.const 9)))
  (call $read (i32.const 131072))
  (if (i32.eq (i32.load8_u (i32.const 131072)) (i32.const 34))  ;; a text in quotes
    (then (call $put (i32.const 131073) (i32.sub (local.get $size) (i32.const 2))))
    (else (call $put (i32.const 36) (i32.const 5))))
  (call $put (i32.const 41) (i32.const 3))
  (call $respond (call $take)))
