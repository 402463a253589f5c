// Each bug runs when its name is the argument.
struct Header;
struct Frame<T>(T);

impl Header {
    fn checksum(text: &[u8]) -> u8 {
        text[20]
    }
}

impl<T: Copy> Frame<T> {
    fn checksum(&self, text: &[u8]) -> u8 {
        text[20]
    }
}

impl<'a> std::convert::From<&'a [u8]> for Header {
    fn from(text: &'a [u8]) -> Self {
        let (low, high) = (text.len() * 2, 30);
        if text[0] == b'l' {
            println!("{}", text[low]);
        }
        println!("{}", text[high]);
        Header
    }
}

fn holds(condition: bool) {
    assert!(condition);
}

fn width(text: &[u8]) {
    holds(text.is_empty());
}

fn height(text: &[u8]) {
    holds(text.is_empty());
}

fn main() {
    let bug = std::env::args().nth(1).unwrap();
    let text = bug.as_bytes();
    match bug.as_str() {
        "header" => println!("{}", Header::checksum(text)),
        "frame" => println!("{}", Frame(1).checksum(text)),
        "low" | "high" => drop(Header::from(text)),
        "width" => width(text),
        _ => height(text),
    }
}
