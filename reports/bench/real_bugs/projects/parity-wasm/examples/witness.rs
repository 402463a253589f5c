extern crate parity_wasm;

// The module's function declares 4,294,967,295 locals, and then two more.
fn main() {
    let data = b"\0asm\x01\0\0\0\x01\x04\x01\x60\0\0\x03\x02\x01\0\x0a\x0c\x01\x0a\x02\xff\xff\xff\xff\x0f\x7f\x02\x7e\x0b";
    let module = parity_wasm::deserialize_buffer::<parity_wasm::elements::Module>(data);
    println!("{}", if module.is_ok() { "accepted" } else { "rejected" });
}
