//! Creates topics, and writes and reads records, through the REST proxy of the broker.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use minreq::Request;
use serde_json::{Value, json};

use crate::{Error, Result};

pub const TIMEOUT: Duration = Duration::from_secs(60);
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

/// Sends a request, and returns the JSON of the response.
pub fn send(request: Request) -> Result<Value> {
    send_within(request, TIMEOUT)
}

pub fn send_within(request: Request, timeout: Duration) -> Result<Value> {
    let response = request
        .with_timeout(timeout.as_secs())
        .send()
        .map_err(|e| Error(format!("the broker does not respond: {e}")))?;
    let text = response.as_str().unwrap_or_default().trim();
    let answer: Value = serde_json::from_str(text).unwrap_or_default();
    if response.status_code >= 300 {
        // The control API has the field error, and the REST proxy has message.
        let message = answer["error"].as_str().or(answer["message"].as_str());
        return Err(Error(message.unwrap_or(text).to_owned()));
    }
    Ok(answer)
}

fn post(url: &str, content_type: &str, body: &Value) -> Result<Value> {
    send(minreq::post(url).with_header("Content-Type", content_type).with_body(body.to_string()))
}

fn cluster(url: &str) -> Result<String> {
    let clusters = send(minreq::get(format!("{url}/v3/clusters")))?;
    let id = clusters["data"][0]["cluster_id"].as_str().unwrap_or_default();
    Ok(format!("{url}/v3/clusters/{id}"))
}

pub fn create_topic(url: &str, name: &str, partitions: u32) -> Result<()> {
    let body = json!({"topic_name": name, "partitions_count": partitions});
    post(&format!("{}/topics", cluster(url)?), "application/json", &body).map(drop)
}

pub fn produce(url: &str, topic: &str, key: Option<&[u8]>, value: Option<&[u8]>) -> Result<()> {
    let field = |data: Option<&[u8]>| {
        data.map(|bytes| json!({"type": "BINARY", "data": BASE64.encode(bytes)}))
    };
    let body = json!({"key": field(key), "value": field(value)});
    let records = format!("{}/topics/{topic}/records", cluster(url)?);
    let answer = post(&records, "application/json", &body)?;
    if answer["error_code"] != 200 {
        return Err(Error(format!("{topic}: {}", answer["message"])));
    }
    Ok(())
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
    let listed = send(minreq::get(&partitions))
        .map_err(|e| Error(format!("cannot read topic {topic}: {e}")))?;
    for found in listed.as_array().into_iter().flatten() {
        let partition = found["partition"].as_i64().unwrap_or_default();
        let offsets = send(minreq::get(format!("{partitions}/{partition}/offsets")))?;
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
    send(minreq::delete(&consumer))?;
    read
}

/// Reads all partitions to their ends.
fn read_until(consumer: &str, mut ends: HashMap<i64, i64>) -> Result<Vec<Record>> {
    let url = format!("{consumer}/records?timeout=1000");
    let decode = |data: &Value| data.as_str().map(|text| BASE64.decode(text).unwrap_or_default());
    let mut all = Vec::new();
    while !ends.is_empty() {
        let batch = send(minreq::get(&url).with_header("Accept", BINARY))?;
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
