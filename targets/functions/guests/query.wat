;; Runs the query in the request body and responds with the rows. Panics if the body has `panic`.
;; If the variable SQL is set, runs that instead with the event as parameter ?1, and logs the rows.
(data (i32.const 0) "body.panic")
(data (i32.const 16) "SQL")
(data (i32.const 32) "{\"sql\": \"\", \"params\": []}")

(func (export "handler") (local $size i32)
  (if (local.tee $size (call $env (i32.const 16) (i32.const 3)))
    (then
      (call $put (i32.const 32) (i32.const 9))
      (call $put_answer (local.get $size))
      (call $put (i32.const 41) (i32.const 14))
      (call $put_answer (call $event (i32.const 0) (i32.const 0)))
      (call $put (i32.const 55) (i32.const 2))
      (call $put_answer (call $db_query (call $take)))
      (call $log (i32.const 1) (call $take))
      (return)))
  (call $put_answer (call $event (i32.const 0) (i32.const 4)))
  (call $put_answer (call $db_query (call $take)))
  (call $respond (call $take))
  (if (call $text (i32.const 0) (i32.const 10)) (then (unreachable))))
