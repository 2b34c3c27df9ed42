//! Brokers, leaders and producers of the control API.

use serde_json::json;

use crate::control::{list, number, text};
use crate::{Result, Weir};

/// Stands for all brokers in [`Weir::stop_broker`], [`Weir::start_broker`] and
/// [`Weir::restart_broker`].
pub const ALL_BROKERS: Option<i32> = None;

/// How a broker stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// A controlled shutdown, in which the broker hands over its leaderships.
    Clean,
    /// The broker closes all connections without warning. All written records are kept.
    Crash,
}

/// A broker of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Broker {
    /// The node id.
    pub id: i32,
    /// The address for clients.
    pub address: String,
    /// `running`, `starting` or `stopped`.
    pub state: String,
}

impl Weir {
    /// Returns the brokers of the cluster, by node id.
    ///
    /// # Errors
    ///
    /// The broker must have a control API.
    pub fn brokers(&self) -> Result<Vec<Broker>> {
        list(&self.control("brokers()")?.call("brokers/list", &json!({}))?, "brokers", |b| {
            let (address, state) = (text(b, "address")?, text(b, "state")?);
            Ok(Broker { id: number(b, "broker")?, address, state })
        })
    }

    /// Stops a broker or [`ALL_BROKERS`], and returns when the others have taken over.
    ///
    /// # Errors
    ///
    /// The broker must exist.
    pub fn stop_broker(&self, id: impl Into<Option<i32>>, how: Shutdown) -> Result<()> {
        let fields = json!({"broker": id.into(), "crash": how == Shutdown::Crash});
        self.control("stop_broker()")?.call("brokers/stop", &fields).map(drop)
    }

    /// Starts a stopped broker or [`ALL_BROKERS`], with the same ports and data.
    ///
    /// # Errors
    ///
    /// The broker must exist.
    pub fn start_broker(&self, id: impl Into<Option<i32>>) -> Result<()> {
        self.control("start_broker()")?
            .call("brokers/start", &json!({"broker": id.into()}))
            .map(drop)
    }

    /// Stops and starts a broker or [`ALL_BROKERS`].
    ///
    /// # Errors
    ///
    /// The broker must exist.
    pub fn restart_broker(&self, id: impl Into<Option<i32>>, how: Shutdown) -> Result<()> {
        let fields = json!({"broker": id.into(), "crash": how == Shutdown::Crash});
        self.control("restart_broker()")?.call("brokers/restart", &fields).map(drop)
    }

    /// Makes a broker the leader of a partition, and returns its id. `None` chooses another running
    /// broker.
    ///
    /// # Errors
    ///
    /// The partition must exist, and the broker must be running.
    pub fn move_leader(
        &self,
        topic: &str,
        partition: i32,
        broker: impl Into<Option<i32>>,
    ) -> Result<i32> {
        let fields = json!({"topic": topic, "partition": partition, "broker": broker.into()});
        number(&self.control("move_leader()")?.call("leaders/move", &fields)?, "broker")
    }

    /// Fences a transactional producer as a new instance would, and aborts its open transaction.
    ///
    /// # Errors
    ///
    /// The transactional id must exist.
    pub fn fence_producer(&self, transactional_id: &str) -> Result<()> {
        let fields = json!({"transactional_id": transactional_id});
        self.control("fence_producer()")?.call("producers/fence", &fields).map(drop)
    }
}
