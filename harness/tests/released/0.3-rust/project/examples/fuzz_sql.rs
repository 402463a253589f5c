//! Offers this crate's code to fuzzfarm's target `sql`. Replace each `unfilled()` with your calls.
//!
//! `ok(x)` returns a text, bytes, a number, a bool, an `Option`, `()` for null, a pair as a list,
//! a `Value::list(items)` or a `Value::error(text)`. An `Err` rejects the input, so `?` works.
//! A panic is a crash.
#![allow(dead_code, unused_variables)]

const OPERATIONS: &str = "normalize";

/// Return the statement without its literals, as text.
fn normalize(sql: &str) -> Reply {
    ok(edge::normalize(sql))
}

// The rest speaks version 1 of fuzzfarm's protocol, and needs no change.

use std::io::{BufRead, BufReader, Write};

type Reply = Result<Value, Box<dyn std::error::Error>>;

/// A result, as the words of a reply.
struct Value(String);

fn ok(value: impl Into<Value>) -> Reply {
    Ok(value.into())
}

fn unfilled() -> Reply {
    Ok(Value(String::new()))
}

impl Value {
    fn list<T: Into<Value>>(items: impl IntoIterator<Item = T>) -> Value {
        let words: String = items.into_iter().map(|item| item.into().0 + " ").collect();
        Value(format!("[ {words}]"))
    }

    fn error(text: impl AsRef<[u8]>) -> Value {
        Value::hex(b'e', text.as_ref())
    }

    fn hex(kind: u8, data: &[u8]) -> Value {
        let mut word = vec![kind; 1 + 2 * data.len()];
        let (digits, mut at) = (&mut word[1..], 0);
        // An iterator is many times slower in a debug build.
        while at < data.len() {
            digits[2 * at] = b"0123456789abcdef"[data[at] as usize >> 4];
            digits[2 * at + 1] = b"0123456789abcdef"[data[at] as usize & 15];
            at += 1;
        }
        Value(String::from_utf8(word).unwrap())
    }
}

macro_rules! values {
    ($($kind:ty),+ => |$value:ident| $result:expr) => {$(
        impl From<$kind> for Value {
            fn from($value: $kind) -> Value {
                $result
            }
        }
    )+};
}
values!(&str, String, &String => |text| Value::hex(b's', text.as_bytes()));
values!(&[u8], Vec<u8>, &Vec<u8> => |data| Value::hex(b'x', &data[..]));
values!(bool, i32, i64, u8, u16, u32, u64, u128, usize => |plain| Value(plain.to_string()));
values!(f64 => |number| Value(format!("{number:?}")));
values!(() => |_nothing| Value("null".into()));

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(option: Option<T>) -> Value {
        option.map_or(().into(), Into::into)
    }
}

impl<A: Into<Value>, B: Into<Value>> From<(A, B)> for Value {
    fn from((first, second): (A, B)) -> Value {
        Value::list::<Value>([first.into(), second.into()])
    }
}

fn bytes_in(word: &str) -> Vec<u8> {
    let digits = &word.as_bytes()[1..];
    let mut data = vec![0; digits.len() / 2];
    let (bytes, mut at) = (&mut data[..], 0);
    while at < bytes.len() {
        let (high, low) = (digits[2 * at], digits[2 * at + 1]);
        bytes[at] = ((high & 15) + 9 * (high >> 6)) << 4 | ((low & 15) + 9 * (low >> 6));
        at += 1;
    }
    data
}

fn text_in(word: &str) -> String {
    String::from_utf8(bytes_in(word)).unwrap()
}

fn number_in(word: &str) -> i64 {
    word.parse().unwrap()
}

#[inline(never)]
fn fuzzfarm_answer(words: &[&str]) -> Reply {
    match words[0] {
        "normalize" => normalize(&text_in(words[2])),
        _ => unfilled(),
    }
}

/// Prints the stack at SIGABRT, which Rust does not do for a hang, an overflow or an abort.
extern "C" fn fuzzfarm_print_stack(_signal: i32) {
    if !std::thread::panicking() && std::env::var("RUST_BACKTRACE").as_deref() != Ok("0") {
        let stack = std::backtrace::Backtrace::force_capture().to_string();
        let innermost: Vec<&str> = stack.lines().take(400).collect();
        eprintln!("stack backtrace:\n{}", innermost.join("\n"));
    }
    unsafe { signal(SIGABRT, None) };
    std::process::abort()
}

const SIGABRT: i32 = 6;

unsafe extern "C" {
    fn signal(number: i32, handler: Option<extern "C" fn(i32)>) -> usize;
    fn sigaltstack(new: &[usize; 3], old: usize) -> i32;
}

fn main() {
    // After an overflow, the handler runs on this stack, for which Rust's own is too small.
    let spare = vec![0_u8; 1 << 20].leak();
    unsafe {
        sigaltstack(&[spare.as_mut_ptr() as usize, 0, spare.len()], 0);
        signal(SIGABRT, Some(fuzzfarm_print_stack));
    }
    // As in cargo-fuzz, a panic is a crash even in another thread, or if something would catch it.
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        std::process::exit(101)
    }));
    let path = |name| std::env::var(name).expect("fuzzfarm starts this program");
    let requests = std::fs::File::open(path("FUZZFARM_REQUESTS")).unwrap();
    let mut replies = std::fs::File::create(path("FUZZFARM_REPLIES")).unwrap();
    let mut send = |line: String| replies.write_all(line.as_bytes()).unwrap();
    send(format!("fuzzfarm 1 rust {OPERATIONS}\n"));
    for line in BufReader::new(requests).lines() {
        let line = line.unwrap();
        let words: Vec<&str> = line.split(' ').collect();
        send(match fuzzfarm_answer(&words) {
            Ok(Value(value)) if value.is_empty() => {
                format!("error {}\n", Value::from(concat!("fill it in, in ", file!())).0)
            }
            Ok(Value(value)) => format!("ok {value}\n"),
            Err(reason) => format!("reject {}\n", Value::from(reason.to_string()).0),
        });
    }
}
