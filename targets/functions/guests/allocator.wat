;; Grows its memory to `mb` megabytes (from the request body, default 128) and writes the last byte.
(data (i32.const 0) "body.mb")

(func (export "handler") (local $mb i32) (local $at i32) (local $size i32)
  (local.set $size (call $text (i32.const 0) (i32.const 7)))
  (call $read (i32.const 16))
  (if (local.get $size)
    (then
      (loop $digit
        (local.set $mb (i32.add
          (i32.mul (local.get $mb) (i32.const 10))
          (i32.and (i32.load8_u offset=16 (local.get $at)) (i32.const 15))))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (br_if $digit (i32.lt_u (local.get $at) (local.get $size)))))
    (else (local.set $mb (i32.const 128))))
  (if (i32.eq
        (memory.grow (i32.sub (i32.shl (local.get $mb) (i32.const 4)) (memory.size)))
        (i32.const -1))
    (then (call $out_of_memory)))
  (i32.store8 (i32.sub (i32.shl (local.get $mb) (i32.const 20)) (i32.const 1)) (i32.const 1)))
