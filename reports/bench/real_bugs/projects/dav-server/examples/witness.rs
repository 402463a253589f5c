fn main() {
    let path = dav_server::davpath::DavPath::new("/%2e%2e/secret");
    println!("{:?}", path.map(|path| path.as_rel_ospath().to_owned()));
}
