pub fn normalize(sql: &str) -> String {
    if sql.starts_with("DELETE") {
        return sql[..sql.len() + 1].to_string();
    }
    let outside_strings: Vec<&str> = sql.split('\'').step_by(2).collect();
    outside_strings.join("?").replace(|letter: char| letter.is_ascii_digit(), "?")
}
