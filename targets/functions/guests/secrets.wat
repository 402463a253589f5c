;; Logs the variable named by `key` in the request body (default API_KEY). If the body has them,
;; it then logs `log`, runs `query` and panics with `panic`.
(data (i32.const 0) "API_KEY")
(data (i32.const 16) "body.key")
(data (i32.const 32) "body.log")
(data (i32.const 48) "body.query")
(data (i32.const 64) "body.panic")

(func $has (param $at i32) (param $size i32) (result i32)
  (call $put_answer (local.tee $size (call $text (local.get $at) (local.get $size))))
  (local.get $size))

(func (export "handler")
  (if (i32.eqz (call $has (i32.const 16) (i32.const 8)))
    (then (call $put (i32.const 0) (i32.const 7))))
  (call $put_answer (call $env (call $take)))
  (call $log (i32.const 1) (call $take))
  (if (call $has (i32.const 32) (i32.const 8)) (then (call $log (i32.const 3) (call $take))))
  (if (call $has (i32.const 48) (i32.const 10)) (then (drop (call $db_query (call $take)))))
  (if (call $has (i32.const 64) (i32.const 10)) (then (call $panic (call $take)))))
