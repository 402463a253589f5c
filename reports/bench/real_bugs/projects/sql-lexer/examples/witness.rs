extern crate sql_lexer;

fn main() {
    println!("{}", sql_lexer::sanitize_string(std::env::args().nth(1).unwrap()));
}
