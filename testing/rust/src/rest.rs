//! Creates topics, and writes and reads records, through the REST proxy of the broker.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};
use ureq::http::Request;
use ureq::http::request::Builder;

use crate::control::list;
use crate::{Error, Result, Written, http};

const CONSUMER: &str = "application/vnd.kafka.v2+json";
const BINARY: &str = "application/vnd.kafka.binary.v2+json";

/// The number of groups that have read records, which gives each group a name of its own.
static GROUPS: AtomicU32 = AtomicU32::new(0);

/// A record of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The partition.
    pub partition: i64,
    /// The offset.
    pub offset: i64,
    /// The key.
    pub key: Option<Vec<u8>>,
    /// The value.
    pub value: Option<Vec<u8>>,
}

/// Sends a request without a body.
pub fn send(request: Builder) -> Result<Value> {
    http::send(request, "", http::TIMEOUT)
}

fn post(url: &str, content_type: &str, body: &Value) -> Result<Value> {
    http::send(
        Request::post(url).header("Content-Type", content_type),
        &body.to_string(),
        http::TIMEOUT,
    )
}

fn cluster(url: &str) -> Result<String> {
    let clusters = send(Request::get(format!("{url}/v3/clusters")))?;
    let id = clusters["data"][0]["cluster_id"].as_str().unwrap_or_default();
    Ok(format!("{url}/v3/clusters/{id}"))
}

pub fn create_topic(url: &str, name: &str, partitions: u32) -> Result<()> {
    let body = json!({"topic_name": name, "partitions_count": partitions});
    post(&format!("{}/topics", cluster(url)?), "application/json", &body).map(drop)
}

/// Writes records that have the control API's fields.
pub fn produce(url: &str, topic: &str, records: &[Value]) -> Result<Vec<Written>> {
    let convert = |r: &Value| {
        // As in the control API. The proxy would spread the records without a key.
        let partition = r["partition"].as_i64().or(r["key_base64"].is_null().then_some(0));
        json!({"key": r["key_base64"], "value": r["value_base64"], "partition": partition})
    };
    // Version 3 responds while it reads, which would block a large request.
    let body = json!({"records": records.iter().map(convert).collect::<Value>()});
    let written = |result: &Value| match result["error"].as_str() {
        Some(error) => Err(Error(error.to_owned())),
        None => Written::parse(result),
    };
    post(&format!("{url}/topics/{topic}"), BINARY, &body)
        .and_then(|response| list(&response, "offsets", written))
        .map_err(|e| Error(format!("cannot write to topic {topic}: {e}")))
}

pub fn wait_for_records(
    url: &str,
    topic: &str,
    count: usize,
    timeout: Duration,
) -> Result<Vec<Record>> {
    let end = Instant::now() + timeout;
    loop {
        let (found, reason) = match records(url, topic) {
            Ok(found) => (found, String::new()),
            Err(e) => (Vec::new(), format!(": {e}")),
        };
        if found.len() >= count {
            return Ok(found);
        }
        if Instant::now() > end {
            let found = found.len();
            return Err(Error(format!(
                "topic {topic} has {found} records instead of {count}{reason}"
            )));
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}

pub fn records(url: &str, topic: &str) -> Result<Vec<Record>> {
    let partitions = format!("{url}/topics/{topic}/partitions");
    let mut ends = HashMap::new();
    let listed = send(Request::get(&partitions))
        .map_err(|e| Error(format!("cannot read topic {topic}: {e}")))?;
    for found in listed.as_array().into_iter().flatten() {
        let partition = found["partition"].as_i64().unwrap_or_default();
        let offsets = send(Request::get(format!("{partitions}/{partition}/offsets")))?;
        let end = offsets["end_offset"].as_i64().unwrap_or_default();
        if offsets["beginning_offset"].as_i64() < Some(end) {
            ends.insert(partition, end);
        }
    }
    if ends.is_empty() {
        return Ok(Vec::new());
    }
    let number = GROUPS.fetch_add(1, Ordering::Relaxed);
    let group = format!("{url}/consumers/weir-testing-{}-{number}", std::process::id());
    // By default, a request for records lasts until its timeout.
    let settings =
        json!({"format": "binary", "auto.offset.reset": "earliest", "fetch.min.bytes": "1"});
    let created = post(&group, CONSUMER, &settings)?;
    let instance = created["instance_id"].as_str().unwrap_or_default();
    let consumer = format!("{group}/instances/{instance}");
    let assigned: Vec<_> =
        ends.keys().map(|partition| json!({"topic": topic, "partition": partition})).collect();
    let read = post(&format!("{consumer}/assignments"), CONSUMER, &json!({"partitions": assigned}))
        .and_then(|_| read_until(&consumer, ends));
    send(Request::delete(&consumer))?;
    read
}

/// Reads all partitions to their ends.
fn read_until(consumer: &str, mut ends: HashMap<i64, i64>) -> Result<Vec<Record>> {
    let url = format!("{consumer}/records?timeout=1000");
    let decode = |data: &Value| data.as_str().map(|text| BASE64.decode(text).unwrap_or_default());
    let mut all = Vec::new();
    while !ends.is_empty() {
        let batch = send(Request::get(&url).header("Accept", BINARY))?;
        let batch = batch.as_array().map_or_default(Vec::as_slice);
        if batch.is_empty() {
            break; // the partitions end with markers of transactions
        }
        for found in batch {
            let partition = found["partition"].as_i64().unwrap_or_default();
            let offset = found["offset"].as_i64().unwrap_or_default();
            let end = ends.get(&partition).copied().unwrap_or_default();
            if offset < end {
                let (key, value) = (decode(&found["key"]), decode(&found["value"]));
                all.push(Record { partition, offset, key, value });
            }
            if offset + 1 >= end {
                ends.remove(&partition);
            }
        }
    }
    all.sort_by_key(|record| (record.partition, record.offset));
    Ok(all)
}
