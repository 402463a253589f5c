//! Offers the parser in the form that the glue needs.
use crate::fuzzfarm::{ok, Reply, Value};
use redis::parser::parse_redis_value;
use redis::types::{RedisResult, Value as Frame};

/// Return the first frame and its size, which is that of the shortest complete prefix.
pub fn first_frame(data: &[u8]) -> Reply {
    let value = match parse_redis_value(data) {
        answer if is_incomplete(&answer) => return ok(()),
        Ok(frame) => converted(frame),
        Err(error) if error.to_string().starts_with("parse error") => return Err(error.into()),
        Err(error) => {
            let words: Vec<_> = [error.code(), error.detail()].into_iter().flatten().collect();
            Value::error(words.join(" "))
        }
    };
    let sizes: Vec<usize> = (0..data.len()).collect();
    ok((value, sizes.partition_point(|&size| is_incomplete(&parse_redis_value(&data[..size])))))
}

fn is_incomplete(answer: &RedisResult<Frame>) -> bool {
    matches!(answer, Err(error) if error.is_io_error())
}

fn converted(frame: Frame) -> Value {
    match frame {
        Frame::Nil => ().into(),
        Frame::Int(number) => number.into(),
        Frame::Data(bytes) => bytes.into(),
        Frame::Bulk(frames) => Value::list(frames.into_iter().map(converted)),
        Frame::Status(text) => text.into(),
        Frame::Okay => "OK".into(),
    }
}
