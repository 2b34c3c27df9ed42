//! Faults of the control API.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use serde_json::{Value, json};

use crate::control::{Control, list, number, text};
use crate::{Error, Result, Weir};

/// Selects requests for [`Weir::fault`], and says what happens to them.
#[derive(Clone, Debug)]
#[must_use]
pub struct FaultSpec {
    fields: Value,
    optional: bool,
}

impl FaultSpec {
    /// The value of [`times`](Self::times) for all requests until the fault is removed.
    pub const ALWAYS: i32 = -1;

    /// Selects request types by Kafka's names, such as `Produce`. Without any, it selects all
    /// except `ApiVersions` and SASL.
    pub fn on(keys: &[&str]) -> Self {
        Self { fields: json!({"keys": keys}), optional: false }
    }

    /// Selects routes of the schema registry, such as `GET /schemas/ids`, or `/` for all.
    pub fn on_registry(route: &str) -> Self {
        Self::on(&[]).with("registry", route)
    }

    /// Selects a topic.
    pub fn topic(self, name: &str) -> Self {
        self.with("topic", name)
    }

    /// Selects a partition.
    pub fn partition(self, number: i32) -> Self {
        self.with("partition", number)
    }

    /// Selects a group.
    pub fn group(self, id: &str) -> Self {
        self.with("group", id)
    }

    /// Selects a transactional id.
    pub fn transactional_id(self, id: &str) -> Self {
        self.with("transactional_id", id)
    }

    /// Selects the client that sends the request.
    pub fn client_id(self, id: &str) -> Self {
        self.with("client_id", id)
    }

    /// Selects the broker that gets the request.
    pub fn broker(self, id: i32) -> Self {
        self.with("broker", id)
    }

    /// Sets how many requests are affected: 1 by default, or [`ALWAYS`](Self::ALWAYS).
    pub fn times(self, number: i32) -> Self {
        self.with("times", number)
    }

    /// Lets so many matching requests pass first.
    pub fn skip(self, number: u32) -> Self {
        self.with("skip", number)
    }

    /// Only counts all matching requests in [`Fault::hits`], which may stay 0.
    pub fn count(self) -> Self {
        self.with("count", true).optional()
    }

    /// Responds with an error, such as `NOT_ENOUGH_REPLICAS`, without doing the work.
    pub fn error(self, name: &str) -> Self {
        self.with("error", name)
    }

    /// Makes the schema registry respond with an HTTP status, such as 503, without doing the work.
    pub fn status(self, code: u16) -> Self {
        self.with("status", code)
    }

    /// Delays the request, and later ones on its connection.
    pub fn delay(self, time: Duration) -> Self {
        self.with("delay", format!("{}ns", time.as_nanos()))
    }

    /// Closes the connection without doing the work.
    pub fn disconnect(self) -> Self {
        self.with("disconnect", true)
    }

    /// Does the work, and then closes the connection instead of responding.
    pub fn lose_response(self) -> Self {
        self.with("lose_response", true)
    }

    /// Does the work before the error or the delay.
    pub fn after(self) -> Self {
        self.with("after", true)
    }

    /// Lets the test pass even if the fault never fires.
    pub fn optional(mut self) -> Self {
        self.optional = true;
        self
    }

    fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.fields[name] = value.into();
        self
    }
}

/// A fault that [`Weir::fault`] has injected. Dropping it removes the fault, and panics if the
/// fault never fired and is not optional.
#[derive(Debug)]
#[must_use = "the fault is removed when this value is dropped"]
pub struct Fault(Arc<Injected>);

#[derive(Debug)]
struct Injected {
    control: Control,
    id: i64,
    optional: bool,
    removed: AtomicBool,
    /// The state at the removal, which outlives the broker.
    last: OnceLock<Value>,
}

impl Injected {
    /// Only the first call has an effect, so a fault fails a test only once.
    fn remove(&self) -> Result<()> {
        if self.removed.swap(true, Ordering::Relaxed) {
            return Ok(());
        }
        let state = self.control.call("faults/remove", &json!({"id": self.id}))?;
        let state = self.last.get_or_init(|| state);
        if self.optional || number::<u32>(state, "hits")? > 0 {
            return Ok(());
        }
        let description = text(state, "description")?;
        Err(Error(format!(
            "a fault never fired: {description}. If that is expected, make it optional()"
        )))
    }
}

impl Fault {
    /// Returns how often the fault has fired. It also works after the removal.
    ///
    /// # Errors
    ///
    /// The broker does not respond.
    pub fn hits(&self) -> Result<u32> {
        match self.0.last.get() {
            Some(state) => number(state, "hits"),
            None => number(&self.0.control.call("faults/get", &json!({"id": self.0.id}))?, "hits"),
        }
    }

    /// Waits until the fault has fired at least so many times.
    ///
    /// # Errors
    ///
    /// After the timeout, the error says how many requests did not match.
    pub fn wait(&self, hits: u32, timeout: Duration) -> Result<()> {
        let Some(state) = self.0.last.get() else {
            let fields = json!({"id": self.0.id, "hits": hits});
            return self.0.control.wait("faults/get", &fields, timeout).map(drop);
        };
        if self.hits()? >= hits {
            return Ok(());
        }
        let description = text(state, "description")?;
        Err(Error(format!("the fault was removed before it had {hits} hits: {description}")))
    }

    /// Removes the fault and ends its delays. Further calls have no effect.
    ///
    /// # Errors
    ///
    /// The fault never fired and is not optional.
    pub fn remove(&self) -> Result<()> {
        self.0.remove()
    }

    /// Runs a function, and then removes the fault. Use it around code that returns early with `?`:
    /// a drop cannot see that error, so its panic would hide it.
    ///
    /// # Errors
    ///
    /// The function's error, or else that of [`remove`](Self::remove).
    pub fn during<T, E: From<Error>>(
        &self,
        body: impl FnOnce() -> std::result::Result<T, E>,
    ) -> std::result::Result<T, E> {
        let result = body();
        let removal = self.remove();
        let value = result?;
        removal?;
        Ok(value)
    }
}

impl Drop for Fault {
    fn drop(&mut self) {
        fail_test(self.remove());
    }
}

/// Panics with an error, unless the test has already failed.
pub fn fail_test(result: Result<()>) {
    if let Err(error) = result {
        assert!(std::thread::panicking(), "{error}");
        eprintln!("{error}");
    }
}

/// The faults of a [`Weir`], including those whose handle is never dropped.
#[derive(Debug, Default)]
pub struct Faults(Mutex<Vec<Arc<Injected>>>);

impl Faults {
    /// Removes all faults, even if some fail.
    pub fn remove_all(&self) -> Result<()> {
        let all = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        let errors: Vec<_> = all.iter().filter_map(|f| f.remove().err()).map(|e| e.0).collect();
        if errors.is_empty() {
            return Ok(());
        }
        Err(Error(errors.join("\n")))
    }
}

impl Weir {
    /// Injects a fault. Unless it is optional, it must have fired when it is removed.
    ///
    /// # Errors
    ///
    /// The broker rejects unknown request types and errors, and lists the valid ones.
    pub fn fault(&self, spec: &FaultSpec) -> Result<Fault> {
        let control = self.control("fault()")?;
        let id = number(&control.call("faults/add", &spec.fields)?, "id")?;
        let (removed, last) = Default::default();
        let fault = Arc::new(Injected { control, id, optional: spec.optional, removed, last });
        let mut all = self.faults.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|f| !f.removed.load(Ordering::Relaxed));
        all.push(Arc::clone(&fault));
        Ok(Fault(fault))
    }

    /// Returns the broker's descriptions of all faults that were not removed.
    ///
    /// # Errors
    ///
    /// The broker must have a control API.
    pub fn faults(&self) -> Result<Vec<String>> {
        let response = self.control("faults()")?.call("faults/list", &json!({}))?;
        list(&response, "faults", |fault| text(fault, "description"))
    }
}
