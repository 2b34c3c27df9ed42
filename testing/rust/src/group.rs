//! Consumer groups of the control API.

use std::io::Write;
use std::sync::Once;
use std::time::Duration;

use serde_json::{Value, json};

use crate::control::{self, list, number, text};
use crate::{Result, Weir};

/// Waits for a consumer group, and disturbs it.
#[derive(Clone, Debug)]
#[must_use]
pub struct Group<'a> {
    weir: &'a Weir,
    id: String,
    members: usize,
    topics: Option<Value>,
    timeout: Duration,
}

impl Weir {
    /// Returns a handle for a consumer group, which need not exist yet.
    pub fn group(&self, id: &str) -> Group<'_> {
        Group { weir: self, id: id.to_owned(), members: 0, topics: None, timeout: control::TIMEOUT }
    }
}

impl Group<'_> {
    /// Makes the waits also wait for at least so many members.
    pub fn members(mut self, number: usize) -> Self {
        self.members = number;
        self
    }

    /// Makes the waits cover exactly these topics, instead of those that the broker knows of.
    pub fn topics(mut self, names: &[&str]) -> Self {
        self.topics = Some(json!(names));
        self
    }

    /// Sets how long an operation can take. The default is 30 seconds.
    pub fn timeout(mut self, limit: Duration) -> Self {
        self.timeout = limit;
        self
    }

    /// Returns the members and offsets.
    ///
    /// # Errors
    ///
    /// The group must exist.
    pub fn describe(&self) -> Result<GroupDescription> {
        GroupDescription::parse(&self.call("groups/describe", json!({}))?)
    }

    /// Waits until the group receives all records that are written from now on, also with
    /// `auto.offset.reset=latest`. Another thread must be polling.
    ///
    /// # Errors
    ///
    /// After the timeout, the error has the members and their positions.
    pub fn wait_positions(&self) -> Result<GroupDescription> {
        self.wait_until("positions")
    }

    /// Waits until the group has committed all records of its topics.
    ///
    /// # Errors
    ///
    /// After the timeout, the error has the members and the lag.
    pub fn wait_caught_up(&self) -> Result<GroupDescription> {
        self.wait_until("caught_up")
    }

    fn wait_until(&self, until: &str) -> Result<GroupDescription> {
        static HINT: Once = Once::new();
        let mut fields = json!({"until": until, "members": self.members});
        if let Some(topics) = &self.topics {
            fields["topics"] = topics.clone();
        }
        let response = self.call("groups/wait", fields)?;
        if let Some(hint) = response["hint"].as_str() {
            // eprintln! is captured in a test that passes.
            HINT.call_once(|| drop(writeln!(std::io::stderr(), "weir-testing: {hint}")));
        }
        GroupDescription::parse(&response)
    }

    /// Makes the members join again.
    ///
    /// # Errors
    ///
    /// The group must exist.
    pub fn rebalance(&self) -> Result<()> {
        self.call("groups/rebalance", json!({})).map(drop)
    }

    /// Removes the members with this member id, instance id or client id, or all for `None`. They
    /// lose their partitions, and join again.
    ///
    /// # Errors
    ///
    /// The group and the member must exist.
    pub fn evict(&self, member: Option<&str>) -> Result<()> {
        self.call("groups/evict", json!({"member": member})).map(drop)
    }

    /// Moves all committed offsets to the beginning, so that the records are delivered again.
    ///
    /// # Errors
    ///
    /// The group must exist.
    pub fn rewind(&self) -> Result<()> {
        self.call("groups/rewind", json!({})).map(drop)
    }

    /// Sets the committed offsets of a topic. `None` means all partitions, and their beginning.
    ///
    /// # Errors
    ///
    /// The group and the partition must exist.
    pub fn rewind_to(
        &self,
        topic: &str,
        partition: Option<i32>,
        offset: Option<i64>,
    ) -> Result<()> {
        let fields = json!({"topic": topic, "partition": partition, "offset": offset});
        self.call("groups/rewind", fields).map(drop)
    }

    fn call(&self, operation: &str, mut fields: Value) -> Result<Value> {
        fields["group"] = self.id.as_str().into();
        self.weir.control("group()")?.wait(operation, &fields, self.timeout)
    }
}

/// The state of a consumer group at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupDescription {
    /// The group id.
    pub group: String,
    /// The type: `classic`, `consumer`, `share` or `streams`.
    pub group_type: String,
    /// The state, such as `Stable`.
    pub state: String,
    /// The members.
    pub members: Vec<Member>,
    /// The partitions that the group subscribes to or has offsets for.
    pub partitions: Vec<GroupPartition>,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// The member id.
    pub member_id: String,
    /// The instance id, which is empty unless the member is static.
    pub instance_id: String,
    /// The client id.
    pub client_id: String,
}

/// A group's progress in a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupPartition {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The id of the member, which is empty if the partition is not assigned.
    pub member_id: String,
    /// The committed offset.
    pub committed: Option<i64>,
    /// The end offset.
    pub end: i64,
    /// The lag.
    pub lag: i64,
    /// Whether the group has committed all records.
    pub caught_up: bool,
}

impl GroupDescription {
    fn parse(json: &Value) -> Result<Self> {
        Ok(Self {
            group: text(json, "group")?,
            group_type: text(json, "type")?,
            state: text(json, "state")?,
            members: list(json, "members", |m| {
                Ok(Member {
                    member_id: text(m, "member_id")?,
                    instance_id: text(m, "instance_id")?,
                    client_id: text(m, "client_id")?,
                })
            })?,
            partitions: list(json, "partitions", |p| {
                Ok(GroupPartition {
                    topic: text(p, "topic")?,
                    partition: number(p, "partition")?,
                    member_id: text(p, "member_id")?,
                    committed: p["committed"].as_i64(),
                    end: number(p, "end")?,
                    lag: number(p, "lag")?,
                    caught_up: p["caught_up"] == true,
                })
            })?,
        })
    }
}
