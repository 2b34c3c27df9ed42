//! The mistakes of clients that a broker has seen, which docs/reference/findings.md explains.

use std::time::Duration;

use serde_json::json;
use ureq::http::Request;

use crate::control::{list, text};
use crate::{Result, Weir, http};

/// A mistake of a client that the broker has seen.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// The stable name, such as `starts-at-end`.
    pub name: String,
    /// `warning` or `notice`.
    pub severity: String,
    /// The group that it concerns.
    pub group: Option<String>,
    /// The topic that it concerns.
    pub topic: Option<String>,
    /// The transactional id that it concerns.
    pub transactional_id: Option<String>,
    /// What the broker has seen.
    pub evidence: String,
    /// What to change in the client.
    pub fix: String,
}

impl Weir {
    /// Returns the current findings. If some may be missing, it prints why.
    ///
    /// # Errors
    ///
    /// The broker must have a control API with findings.
    pub fn findings(&self) -> Result<Vec<Finding>> {
        let response = self.control("findings()")?.call("findings/list", &json!({}))?;
        for gap in response["gaps"].as_array().into_iter().flatten().filter_map(|g| g.as_str()) {
            eprintln!("weir-testing: findings may be missing from {gap}");
        }
        list(&response, "findings", |f| {
            Ok(Finding {
                name: text(f, "name")?,
                severity: text(f, "severity")?,
                group: text(f, "group").ok(),
                topic: text(f, "topic").ok(),
                transactional_id: text(f, "transactionalId").ok(),
                evidence: text(f, "evidence")?,
                fix: text(f, "fix")?,
            })
        })
    }
}

/// Returns the summary with a heading. It waits only briefly, and ignores errors: the broker may be
/// stopped or frozen.
pub fn summary(control_url: &str) -> Option<String> {
    let request = Request::post(format!("{control_url}/summary/get?timeout_ms=2000"));
    let response = http::send(request, "{}", Duration::from_secs(3)).ok()?;
    let text = text(&response, "text").ok().filter(|text| !text.is_empty())?;
    Some(format!("summary of the Kafka broker:\n{text}"))
}
