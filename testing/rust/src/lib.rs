#![doc = include_str!("../README.md")]
#![warn(missing_docs)]
#![allow(clippy::test_attr_in_doctest)] // check-readme runs the README's test

mod brokers;
mod control;
mod fault;
mod findings;
mod group;
mod http;
mod log;
mod process;
mod quick;
mod records;
mod report;
mod rest;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub use brokers::{ALL_BROKERS, Broker, Shutdown};
use control::Control;
use fault::Faults;
pub use fault::{Fault, FaultSpec};
pub use findings::Finding;
pub use group::{Group, GroupDescription, GroupPartition, Member};
use log::Log;
use process::Process;
pub use quick::quick_consumer_config;
pub use records::{FullRecord, NewRecord, NewTopic, Query, Written};
pub use rest::Record;
use serde_json::Value;
use ureq::http::Request;

// Compiles the examples of the manual.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/stack/rust.md")]
mod manual {}

/// A broker did not start, or refused a request.
#[derive(Debug)]
pub struct Error(String);

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Error {}

/// The result of most functions.
pub type Result<T> = std::result::Result<T, Error>;

/// A Kafka broker for tests.
///
/// The broker ends when this value is dropped, and at the latest with the process. So it can be in
/// a `static` that all tests share, which Rust never drops.
#[derive(Debug)]
pub struct Weir {
    addresses: Value,
    /// Only its drop matters, which ends the broker.
    _process: Option<Process>,
    log: Arc<Log>,
    faults: Faults,
}

impl Weir {
    fn new(addresses: Value, process: Option<Process>) -> Self {
        let log = process.as_ref().map_or_default(|process| Arc::clone(&process.log));
        if let Some(url) = addresses["control_url"].as_str() {
            log.add_findings_of(url);
        }
        log.show_on_panic();
        Self { addresses, _process: process, log, faults: Faults::default() }
    }

    /// Starts a broker with the default settings.
    ///
    /// # Errors
    ///
    /// The error has the log of a broker that cannot start.
    pub fn start() -> Result<Self> {
        Self::builder().start()
    }

    /// Returns a builder for a broker with other settings.
    pub fn builder() -> Builder {
        Builder {
            program: None,
            arguments: vec!["broker".into(), "--ephemeral".into()],
            inherit_env: false,
            timeout: Duration::from_secs(60),
        }
    }

    /// Uses the broker in the variable `WEIR_ADDRESSES`, which already runs.
    ///
    /// # Errors
    ///
    /// The variable must have the line of JSON that `weir broker --ephemeral` prints, or a part.
    pub fn connect() -> Result<Self> {
        let line = std::env::var("WEIR_ADDRESSES").unwrap_or_default();
        let addresses: Value = serde_json::from_str(&line).unwrap_or_default();
        if addresses["bootstrap_servers"].is_string() {
            return Ok(Self::new(addresses, None));
        }
        Err(Error(format!(
            "WEIR_ADDRESSES must be JSON such as {{\"bootstrap_servers\": \"localhost:9092\"}}, \
             not {line:?}"
        )))
    }

    /// The address for Kafka clients, such as `127.0.0.1:33483`.
    #[must_use]
    pub fn bootstrap_servers(&self) -> &str {
        self.address("bootstrap_servers").unwrap_or_default()
    }

    /// The address of the schema registry.
    #[must_use]
    pub fn schema_registry_url(&self) -> Option<&str> {
        self.address("schema_registry_url")
    }

    /// The address of the REST proxy.
    #[must_use]
    pub fn rest_url(&self) -> Option<&str> {
        self.address("rest_url")
    }

    /// The address of the web console.
    #[must_use]
    pub fn console_url(&self) -> Option<&str> {
        self.address("console_url")
    }

    /// The address of the control API.
    #[must_use]
    pub fn control_url(&self) -> Option<&str> {
        self.address("control_url")
    }

    /// Each use of the broker begins here, so this is where a thread registers for the log.
    fn address(&self, name: &str) -> Option<&str> {
        self.log.show_on_panic();
        self.addresses[name].as_str()
    }

    /// The configs that librdkafka needs to connect and authenticate.
    #[must_use]
    pub fn client_config(&self) -> BTreeMap<String, String> {
        let mut config = strings(&self.addresses["client_config"]["librdkafka"]);
        config.insert("bootstrap.servers".into(), self.bootstrap_servers().into());
        config
    }

    /// Those of `protocol`, `mechanism`, `username`, `password` and `ca_file` that apply. The map is
    /// empty without [`Builder::secure`].
    #[must_use]
    pub fn security(&self) -> BTreeMap<String, String> {
        strings(&self.addresses["security"])
    }

    /// Creates a topic.
    ///
    /// # Errors
    ///
    /// The broker refuses names that are taken or invalid.
    pub fn create_topic(&self, name: &str, partitions: u32) -> Result<()> {
        if self.control_url().is_some() {
            return self.create_topic_with(&NewTopic::named(name).partitions(partitions));
        }
        rest::create_topic(self.rest()?, name, partitions)
    }

    /// Writes a record. The key and the value can be `None`.
    ///
    /// # Errors
    ///
    /// The broker can refuse the record, for example because it is too large.
    pub fn produce(&self, topic: &str, key: Option<&[u8]>, value: Option<&[u8]>) -> Result<()> {
        let mut record = NewRecord::to(topic);
        if let Some(key) = key {
            record = record.key(key);
        }
        if let Some(value) = value {
            record = record.value(value);
        }
        self.produce_with(&record).map(drop)
    }

    /// Returns the committed records of a topic, by partition and offset.
    /// [`records_with`](Self::records_with) also returns their headers and timestamps.
    ///
    /// # Errors
    ///
    /// The topic must exist.
    pub fn records(&self, topic: &str) -> Result<Vec<Record>> {
        if self.control_url().is_some() {
            return self.plain_records(&Query::of(topic));
        }
        rest::records(self.rest()?, topic)
    }

    /// Returns the committed records of a topic as soon as it has so many of them. The topic need
    /// not exist yet.
    ///
    /// # Errors
    ///
    /// The topic has fewer records after the timeout.
    pub fn wait_for_records(
        &self,
        topic: &str,
        count: usize,
        timeout: Duration,
    ) -> Result<Vec<Record>> {
        if self.control_url().is_none() {
            return rest::wait_for_records(self.rest()?, topic, count, timeout);
        }
        // The timeout limits only the wait: even a timeout of zero returns what is already there.
        let found = self.plain_records(&Query::of(topic).missing_ok())?;
        if found.len() >= count {
            return Ok(found);
        }
        self.plain_records(&Query::of(topic).count(count).timeout(timeout))
    }

    fn plain_records(&self, query: &Query) -> Result<Vec<Record>> {
        Ok(self.records_with(query)?.into_iter().map(Record::from).collect())
    }

    fn control(&self, feature: &str) -> Result<Control> {
        self.control_url().map(|url| Control(url.to_owned())).ok_or_else(|| {
            Error(format!(
                "{feature} needs the control API, and this broker has no control_url: use a newer \
                 weir, or add control_url to WEIR_ADDRESSES"
            ))
        })
    }

    fn rest(&self) -> Result<&str> {
        self.rest_url().ok_or_else(|| {
            Error(
                "topics and records need the control API or a REST proxy, and this broker has no \
                 control_url and no rest_url"
                    .into(),
            )
        })
    }

    /// Removes all topics, records and faults, starts stopped brokers, and restores the fixtures.
    ///
    /// # Errors
    ///
    /// A broker that was not started for tests has no `reset_url`. A fault that never fired is
    /// reported after the reset.
    pub fn reset(&self) -> Result<()> {
        self.reset_with("")
    }

    /// Like [`reset`](Self::reset), and also removes the group members that are still connected.
    ///
    /// # Errors
    ///
    /// As in [`reset`](Self::reset).
    pub fn reset_all_members(&self) -> Result<()> {
        self.reset_with("?members=all")
    }

    fn reset_with(&self, query: &str) -> Result<()> {
        let url = self
            .address("reset_url")
            .ok_or_else(|| Error("this broker cannot be reset: it has no reset_url".into()))?;
        rest::send(Request::post(format!("{url}{query}")))?;
        self.faults.remove_all()
    }

    /// What the broker has logged, if this value has started it.
    #[must_use]
    pub fn log(&self) -> String {
        self.log.text()
    }
}

impl Drop for Weir {
    /// Ends the broker, and shows its log if the test has failed. Panics if a fault never fired.
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.log.show_once();
        }
        fault::fail_test(self.faults.remove_all());
    }
}

fn strings(object: &Value) -> BTreeMap<String, String> {
    let fields = object.as_object().into_iter().flatten();
    fields.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect()
}

/// The settings of a broker.
#[derive(Debug)]
#[must_use]
pub struct Builder {
    program: Option<OsString>,
    arguments: Vec<OsString>,
    inherit_env: bool,
    timeout: Duration,
}

impl Builder {
    /// Sets a folder with the topics and records that the broker begins with.
    pub fn fixtures(self, folder: impl AsRef<Path>) -> Self {
        self.arguments([OsStr::new("--fixtures"), folder.as_ref().as_os_str()])
    }

    /// Sets the release of Kafka to behave like, such as `2.8`.
    pub fn emulate(self, release: &str) -> Self {
        self.arguments(["--emulate", release])
    }

    /// Sets the number of brokers, which form a cluster.
    pub fn nodes(self, number: u32) -> Self {
        self.arguments(["--nodes", &number.to_string()])
    }

    /// Sets a broker config, such as `num.partitions`. An unknown one fails the start.
    pub fn setting(self, name: &str, value: impl fmt::Display) -> Self {
        self.arguments(["--set", &format!("{name}={value}")])
    }

    /// Requires `sasl`, `tls` or `both`. Clients use [`Weir::client_config`].
    pub fn secure(self, mode: &str) -> Self {
        self.arguments(["--secure", mode])
    }

    /// Sets whether the broker reads settings from the variables `KAFKA_*`, `WEIR_*` and
    /// `CLUSTER_ID`. By default it does not, because they are meant for other programs.
    pub fn inherit_env(mut self, inherit: bool) -> Self {
        self.inherit_env = inherit;
        self
    }

    /// Adds arguments for `weir broker`.
    pub fn arguments(mut self, more: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        self.arguments.extend(more.into_iter().map(|a| a.as_ref().to_owned()));
        self
    }

    /// Sets the program. The default is the one in the variable `WEIR_BINARY`, or else `weir` in
    /// the `PATH`.
    pub fn program(mut self, file: impl AsRef<Path>) -> Self {
        self.program = Some(file.as_ref().into());
        self
    }

    /// Sets how long the start can take.
    pub fn timeout(mut self, limit: Duration) -> Self {
        self.timeout = limit;
        self
    }

    /// Starts the broker, and returns when clients can connect.
    ///
    /// # Errors
    ///
    /// The error has the log of a broker that cannot start.
    pub fn start(self) -> Result<Weir> {
        let variable = std::env::var_os("WEIR_BINARY").filter(|name| !name.is_empty());
        let program = self.program.or(variable).unwrap_or_else(|| "weir".into());
        let (process, line) =
            Process::start(&program, &self.arguments, self.inherit_env, self.timeout)?;
        let addresses = serde_json::from_str(&line)
            .map_err(|e| Error(format!("the broker printed no addresses: {e}")))?;
        let weir = Weir::new(addresses, Some(process));
        process::remember_ports(weir.bootstrap_servers());
        Ok(weir)
    }
}
