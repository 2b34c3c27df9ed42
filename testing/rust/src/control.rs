//! Calls the operations of the control API, which docs/reference/control.md describes.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;
use ureq::http::Request;

use crate::{Error, Result, http};

pub const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_TIMEOUT: Duration = Duration::from_millis(i32::MAX as u64);

#[derive(Clone, Debug)]
pub struct Control(pub String);

impl Control {
    pub fn call(&self, operation: &str, fields: &Value) -> Result<Value> {
        self.wait(operation, fields, TIMEOUT)
    }

    pub fn wait(&self, operation: &str, fields: &Value, timeout: Duration) -> Result<Value> {
        let timeout = timeout.clamp(Duration::from_millis(1), MAX_TIMEOUT);
        let url = format!("{}/{operation}?timeout_ms={}", self.0, timeout.as_millis());
        // The broker has to time out first, because its error says what it saw.
        http::send(Request::post(url), &fields.to_string(), timeout + http::TIMEOUT).map_err(
            |mut error| {
                if error.0.contains("unknown field") {
                    error.0 += "; the weir binary may be older than this package";
                }
                error
            },
        )
    }
}

fn unexpected(object: &Value, name: &str) -> Error {
    Error(format!("the broker's response has no valid field {name}: {object}"))
}

pub fn text(object: &Value, name: &str) -> Result<String> {
    object[name].as_str().map(str::to_owned).ok_or_else(|| unexpected(object, name))
}

pub fn number<T: TryFrom<i64>>(object: &Value, name: &str) -> Result<T> {
    object[name].as_i64().and_then(|n| n.try_into().ok()).ok_or_else(|| unexpected(object, name))
}

pub fn bytes(object: &Value, name: &str) -> Result<Option<Vec<u8>>> {
    let decode = |text| BASE64.decode(text).map_err(|_| unexpected(object, name));
    object[name].as_str().map(decode).transpose()
}

/// Converts the elements of an array, which can be null.
pub fn list<T>(object: &Value, name: &str, convert: fn(&Value) -> Result<T>) -> Result<Vec<T>> {
    object[name].as_array().into_iter().flatten().map(convert).collect()
}

pub fn encode(data: impl AsRef<[u8]>) -> Value {
    BASE64.encode(data).into()
}
