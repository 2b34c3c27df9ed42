//! Client configs that shorten the waits which only a consumer controls.

use std::collections::BTreeMap;

/// Returns the configs that shorten an rdkafka consumer's heartbeat and metadata timers to 100 ms.
///
/// `group_protocol` is the consumer's `group.protocol`, `classic` by default, which the result does
/// not set. They keep the commit interval: by default, rdkafka would commit a record while its
/// handler still works.
#[must_use]
pub fn quick_consumer_config(group_protocol: &str) -> BTreeMap<String, String> {
    let mut config = vec![
        ("topic.metadata.refresh.interval.ms", "100"),
        ("metadata.max.age.ms", "900000"), // the default, which would shrink with the refresh interval
    ];
    if group_protocol.eq_ignore_ascii_case("classic") {
        config.push(("heartbeat.interval.ms", "100")); // KIP-848 and share consumers reject it
    }
    config.into_iter().map(|(name, value)| (name.into(), value.into())).collect()
}
