;; The host functions that a runtime provides, and a buffer in which the samples build strings.
;; A string is an address and a size in bytes. The first four functions return the size of their
;; result, which `read` then copies to an address.
(import "env" "event" (func $event (param i32 i32) (result i32)))  ;; JSON at a path: body.name
(import "env" "text" (func $text (param i32 i32) (result i32)))    ;; text at a path, unquoted
(import "env" "env" (func $env (param i32 i32) (result i32)))      ;; a configured variable
(import "env" "db_query" (func $db_query (param i32 i32) (result i32)))  ;; {"sql", "params"}
(import "env" "read" (func $read (param i32)))
(import "env" "log" (func $log (param i32 i32 i32)))  ;; 0 debug, 1 info, 2 warn, 3 error; text
(import "env" "respond" (func $respond (param i32 i32)))  ;; the body of the response
(import "env" "sleep" (func $sleep (param i32)))          ;; milliseconds
(import "env" "panic" (func $panic (param i32 i32)))
(import "env" "out_of_memory" (func $out_of_memory))      ;; aborts after memory.grow failed

(memory (export "memory") 4)
(global $end (mut i32) (i32.const 1024))

(func $put (param $at i32) (param $size i32)
  (memory.copy (global.get $end) (local.get $at) (local.get $size))
  (global.set $end (i32.add (global.get $end) (local.get $size))))

(func $put_answer (param $size i32)
  (call $read (global.get $end))
  (global.set $end (i32.add (global.get $end) (local.get $size))))

;; Returns the string in the buffer and empties the buffer.
(func $take (result i32 i32)
  (i32.const 1024)
  (i32.sub (global.get $end) (i32.const 1024))
  (global.set $end (i32.const 1024)))
