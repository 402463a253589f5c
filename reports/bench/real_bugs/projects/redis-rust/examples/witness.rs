fn main() {
    let frame = "*1\r\n".repeat(10_000) + ":1\r\n";
    if redis::parser::parse_redis_value(frame.as_bytes()).is_err() {
        println!("rejected");
    }
}
