fn main() {
    let after = chrono::DateTime::UNIX_EPOCH;
    match std::panic::catch_unwind(|| cron_parser::parse("*/5 * * *", &after)) {
        Ok(answer) => println!("{answer:?}"),
        Err(_) => println!("panic"),
    }
}
