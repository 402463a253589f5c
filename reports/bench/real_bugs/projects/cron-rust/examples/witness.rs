use chrono::TimeZone;

fn main() {
    let after = chrono_tz::America::Chicago.with_ymd_and_hms(2022, 11, 6, 0, 0, 0).unwrap();
    let schedule: cron::Schedule = "0 30 1 * * *".parse().unwrap();
    println!("{}", schedule.after(&after).next().unwrap());
}
