;; Runs the body's query `first`, repeats its query `until` until that returns a row, logs VERSION.
(data (i32.const 0) "body.first")
(data (i32.const 16) "body.until")
(data (i32.const 32) "VERSION")

(func $has_rows (param $path i32) (result i32)
  (call $put_answer (call $event (local.get $path) (i32.const 10)))
  (i32.gt_u (call $db_query (call $take)) (i32.const 2)))

(func (export "handler") (local $pause i32)
  (drop (call $has_rows (i32.const 0)))
  (loop $again
    (call $sleep (local.tee $pause (i32.add (local.get $pause) (i32.const 3))))
    (br_if $again (i32.eqz (call $has_rows (i32.const 16)))))
  (call $put_answer (call $env (i32.const 32) (i32.const 7)))
  (call $log (i32.const 1) (call $take)))
