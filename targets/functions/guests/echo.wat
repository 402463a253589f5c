;; Logs its event, its variable VERSION, and two call counters: one in a global, one in memory.
(data (i32.const 0) "VERSION")
(data (i32.const 16) "00")
(global $calls (mut i32) (i32.const 48))

(func (export "handler")
  (call $put_answer (call $event (i32.const 0) (i32.const 0)))
  (call $log (i32.const 1) (call $take))
  (call $put_answer (call $env (i32.const 0) (i32.const 7)))
  (call $log (i32.const 1) (call $take))
  (global.set $calls (i32.add (global.get $calls) (i32.const 1)))
  (i32.store8 (i32.const 16) (global.get $calls))
  (i32.store8 (i32.const 17) (i32.add (i32.load8_u (i32.const 17)) (i32.const 1)))
  (call $log (i32.const 0) (i32.const 16) (i32.const 2)))
