//! Sends HTTP requests over connections that all threads share.

use std::sync::LazyLock;
use std::time::Duration;

use serde_json::Value;
use ureq::Agent;
use ureq::http::request::Builder;

use crate::{Error, Result};

pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The pool keeps at most ten idle connections, also if each test has its own broker. It skips
/// those that the broker has closed, and never repeats a request. It ignores `HTTP_PROXY`, whose
/// proxy does not know the addresses of this machine.
static AGENT: LazyLock<Agent> = LazyLock::new(|| {
    Agent::config_builder().proxy(None).http_status_as_error(false).build().into()
});

/// Sends a request, and returns the JSON of the response.
pub fn send(request: Builder, body: &str, timeout: Duration) -> Result<Value> {
    let exchange = || -> std::result::Result<_, ureq::Error> {
        // For a global timeout, ureq would start a thread in each request.
        let limit = Some(timeout);
        let request = AGENT
            .configure_request(request.body(body)?)
            .timeout_connect(limit)
            .timeout_send_request(limit)
            .timeout_send_body(limit)
            .timeout_recv_response(limit)
            .timeout_recv_body(limit);
        let mut response = AGENT.run(request.build())?;
        // Without with_config, the limit would be 10 MB.
        Ok((response.status(), response.body_mut().with_config().read_to_vec()?))
    };
    let (status, body) =
        exchange().map_err(|e| Error(format!("the broker does not respond: {e}")))?;
    let json: Value = serde_json::from_slice(&body).unwrap_or_default();
    if status.is_success() {
        return Ok(json);
    }
    // The control API has the field error, and the REST proxy has message.
    let message = json["error"].as_str().or(json["message"].as_str());
    Err(Error(message.unwrap_or(String::from_utf8_lossy(&body).trim()).to_owned()))
}
