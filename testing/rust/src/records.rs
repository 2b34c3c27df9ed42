//! Topics and records of the control API.

use std::time::Duration;

use serde_json::{Value, json};

use crate::control::{self, bytes, encode, list, number, text};
use crate::{Error, Record, Result, Weir, rest};

/// A topic for [`Weir::create_topic_with`]. The defaults are the broker's.
#[derive(Clone, Debug)]
#[must_use]
pub struct NewTopic(Value);

impl NewTopic {
    /// Returns a topic with this name.
    pub fn named(name: &str) -> Self {
        Self(json!({"topic": name}))
    }

    /// Sets the number of partitions.
    pub fn partitions(mut self, number: u32) -> Self {
        self.0["partitions"] = number.into();
        self
    }

    /// Sets the replication factor.
    pub fn replication_factor(mut self, number: u16) -> Self {
        self.0["replication_factor"] = number.into();
        self
    }

    /// Sets a config, such as `cleanup.policy`.
    pub fn config(mut self, name: &str, value: impl std::fmt::Display) -> Self {
        self.0["config"][name] = value.to_string().into();
        self
    }
}

/// A record for [`Weir::produce_with`] and [`Weir::produce_many`].
#[derive(Clone, Debug)]
#[must_use]
pub struct NewRecord {
    request: Value,
    record: Value,
    headers: Vec<Value>,
}

impl NewRecord {
    /// Returns a record for a topic, without a key and a value.
    pub fn to(topic: &str) -> Self {
        Self { request: json!({"topic": topic}), record: json!({}), headers: Vec::new() }
    }

    /// Sets the key.
    pub fn key(mut self, data: impl AsRef<[u8]>) -> Self {
        self.record["key_base64"] = encode(data);
        self
    }

    /// Sets the value.
    pub fn value(mut self, data: impl AsRef<[u8]>) -> Self {
        self.record["value_base64"] = encode(data);
        self
    }

    /// Sets the key as JSON, which is encoded if the topic has a schema for keys.
    pub fn readable_key(self, json: impl Into<Value>) -> Self {
        self.readable("key", json.into())
    }

    /// Sets the value as JSON, which is encoded with the topic's schema.
    pub fn readable_value(self, json: impl Into<Value>) -> Self {
        self.readable("value", json.into())
    }

    fn readable(mut self, part: &str, json: Value) -> Self {
        self.request["form"] = "readable".into();
        self.record[part] = json;
        self
    }

    /// Adds a header. A name can occur more than once.
    pub fn header(mut self, name: &str, value: Option<&[u8]>) -> Self {
        self.headers.push(json!({"name": name, "valueBase64": value.map(encode)}));
        self
    }

    /// Sets the timestamp, in milliseconds since 1970. The default is the current time.
    pub fn timestamp(mut self, ms: i64) -> Self {
        self.record["timestamp"] = ms.into();
        self
    }

    /// Sets the partition. By default, the key chooses it.
    pub fn partition(mut self, number: i32) -> Self {
        self.record["partition"] = number.into();
        self
    }

    /// Sets the hash of the key: `murmur2` as in Java (the default), or `crc32` as in librdkafka.
    pub fn partitioner(mut self, name: &str) -> Self {
        self.request["partitioner"] = name.into();
        self
    }

    fn fields(&self) -> Value {
        let mut record = self.record.clone();
        if record.get("value_base64").is_none() && record.get("value").is_none() {
            record["value"] = Value::Null;
        }
        record["headerList"] = self.headers.clone().into();
        record
    }

    /// Whether the REST proxy can write this record.
    fn is_plain(&self) -> bool {
        let extras =
            [&self.record["timestamp"], &self.request["partitioner"], &self.request["form"]];
        self.headers.is_empty() && extras.into_iter().all(Value::is_null)
    }
}

/// The partition and offset of a record that was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Written {
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
}

impl Written {
    pub(crate) fn parse(json: &Value) -> Result<Self> {
        Ok(Self { partition: number(json, "partition")?, offset: number(json, "offset")? })
    }
}

/// Selects the records for [`Weir::records_with`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Query {
    fields: Value,
    timeout: Duration,
}

impl Query {
    /// Selects the committed records of a topic.
    pub fn of(topic: &str) -> Self {
        Self { fields: json!({"topic": topic}), timeout: control::TIMEOUT }
    }

    /// Selects a single partition.
    pub fn partition(mut self, number: i32) -> Self {
        self.fields["partition"] = number.into();
        self
    }

    /// Includes the records of aborted and open transactions.
    pub fn uncommitted(mut self) -> Self {
        self.fields["uncommitted"] = true.into();
        self
    }

    /// Decodes keys and values with their schemas, for [`FullRecord::readable_value`].
    pub fn readable(mut self) -> Self {
        self.fields["form"] = "readable".into();
        self
    }

    /// Treats a topic that does not exist as empty.
    pub fn missing_ok(mut self) -> Self {
        self.fields["missing_ok"] = true.into();
        self
    }

    /// Waits until there are at least so many records. The topic need not exist yet.
    pub fn count(mut self, number: usize) -> Self {
        self.fields["count"] = number.into();
        self
    }

    /// Sets how long to wait. The default is 30 seconds.
    pub fn timeout(mut self, limit: Duration) -> Self {
        self.timeout = limit;
        self
    }
}

/// A record with its headers and timestamp.
// Programs construct and destructure Record, so it cannot get more fields.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FullRecord {
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
    /// The timestamp, in milliseconds since 1970.
    pub timestamp: i64,
    /// The key.
    pub key: Option<Vec<u8>>,
    /// The value.
    pub value: Option<Vec<u8>>,
    /// The names and values of the headers, in their order.
    pub headers: Vec<(String, Option<Vec<u8>>)>,
    /// The decoded key, if it has a schema and was read with [`Query::readable`].
    pub readable_key: Option<Value>,
    /// The decoded value, if it has a schema and was read with [`Query::readable`].
    pub readable_value: Option<Value>,
}

impl FullRecord {
    fn parse(json: &Value) -> Result<Self> {
        Ok(Self {
            partition: number(json, "partition")?,
            offset: number(json, "offset")?,
            timestamp: number(json, "timestamp")?,
            key: bytes(json, "key_base64")?,
            value: bytes(json, "value_base64")?,
            headers: list(json, "headers", |h| Ok((text(h, "key")?, bytes(h, "value_base64")?)))?,
            readable_key: json.get("key").cloned(),
            readable_value: json.get("value").cloned(),
        })
    }
}

impl From<FullRecord> for Record {
    fn from(r: FullRecord) -> Self {
        Self { partition: r.partition.into(), offset: r.offset, key: r.key, value: r.value }
    }
}

impl Weir {
    /// Creates a topic, which can have a replication factor and configs.
    ///
    /// # Errors
    ///
    /// The broker rejects names that are taken or invalid, and invalid configs.
    pub fn create_topic_with(&self, topic: &NewTopic) -> Result<()> {
        self.control("create_topic_with()")?.call("topics/create", &topic.0).map(drop)
    }

    /// Writes a record, which can have headers, a timestamp and a partition.
    ///
    /// # Errors
    ///
    /// The broker can reject the record, for example because it is too large.
    pub fn produce_with(&self, record: &NewRecord) -> Result<Written> {
        let written = self.produce_many(std::slice::from_ref(record))?.pop();
        written.ok_or_else(|| Error("the broker's response has no record".into()))
    }

    /// Writes records in one request, and returns their partitions and offsets in the same order.
    ///
    /// # Errors
    ///
    /// The records must have the same topic and partitioner. If the broker rejects one, others may
    /// have been written.
    pub fn produce_many(&self, records: &[NewRecord]) -> Result<Vec<Written>> {
        let Some(first) = records.first() else { return Ok(Vec::new()) };
        let mut request = first.request.clone();
        for (index, record) in records.iter().enumerate() {
            if ["topic", "partitioner"].iter().any(|name| record.request[name] != request[name]) {
                return Err(Error(format!(
                    "cannot write record {index}: its topic or partitioner differs from the first \
                     record's; call produce_many() once for each"
                )));
            }
            if let Some(form) = record.request.get("form") {
                request["form"] = form.clone();
            }
        }
        let fields: Vec<_> = records.iter().map(NewRecord::fields).collect();
        if self.control_url().is_none() && records.iter().all(NewRecord::is_plain) {
            return rest::produce(self.rest()?, &text(&request, "topic")?, &fields);
        }
        request["records"] = fields.into();
        let control =
            self.control("a record with headers, a timestamp, a partitioner or a schema")?;
        let response = control.call("records/write", &request)?;
        for warning in response["warnings"].as_array().into_iter().flatten() {
            eprintln!("weir-testing: {}", warning.as_str().unwrap_or_default());
        }
        list(&response, "records", Written::parse)
    }

    /// Returns the records that a query selects, by partition and offset.
    ///
    /// # Errors
    ///
    /// The topic does not exist, or has too few records after the timeout.
    pub fn records_with(&self, query: &Query) -> Result<Vec<FullRecord>> {
        let control = self.control("records_with()")?;
        let response = control.wait("records/read", &query.fields, query.timeout)?;
        list(&response, "records", FullRecord::parse)
    }

    /// Runs retention and compaction on a topic now.
    ///
    /// # Errors
    ///
    /// The topic must exist.
    pub fn clean(&self, topic: &str) -> Result<()> {
        self.control("clean()")?.call("topics/clean", &json!({"topic": topic})).map(drop)
    }
}
