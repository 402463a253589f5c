use chrono::TimeZone;

fn main() {
    let after = chrono_tz::Europe::Stockholm.with_ymd_and_hms(2025, 3, 30, 0, 0, 0).unwrap();
    let cron = croner::Cron::new("30 2 * * *").parse().unwrap();
    println!("{:?}", cron.find_next_occurrence(&after, false));
}
