//! The quick configs, and the hint about a slow wait.

use std::process::Command;
use std::thread;
use std::time::Duration;

use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::BorrowedMessage;
use weir_testing::{FaultSpec, Weir, quick_consumer_config};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns a config whose timers outlast the waits.
fn slow(kafka: &Weir, protocol: &str) -> ClientConfig {
    kafka.create_topic("orders", 1).unwrap();
    let mut config: ClientConfig = kafka.client_config().into_iter().collect();
    config.set("group.id", "billing").set("group.protocol", protocol);
    config.set("auto.offset.reset", "earliest").set("auto.commit.interval.ms", "3600000");
    if protocol == "classic" {
        config.set("heartbeat.interval.ms", "20000");
    }
    config
}

fn subscribe(config: &ClientConfig) -> BaseConsumer {
    let consumer: BaseConsumer = config.create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    consumer
}

/// A poll also returns early for a rebalance.
fn receive(consumer: &BaseConsumer) -> BorrowedMessage<'_> {
    (0..300).find_map(|_| consumer.poll(TIMEOUT / 300)).unwrap().unwrap()
}

#[track_caller]
fn assert_uncommitted(kafka: &Weir) {
    let group = kafka.group("billing").describe().unwrap();
    assert!(!group.partitions[0].caught_up, "{group:?}");
}

#[test]
fn quick_timers_commit_nothing_while_the_handler_works() {
    for (protocol, requests) in
        [("classic", &["Metadata", "Heartbeat"][..]), ("consumer", &["Metadata"])]
    {
        let kafka = Weir::start().unwrap();
        let mut config = slow(&kafka, protocol);
        config.extend(quick_consumer_config(protocol));
        let consumer = subscribe(&config);
        kafka.produce("orders", None, Some(b"tea")).unwrap();
        receive(&consumer);

        // A quick commit timer would fire as often as these.
        for key in requests {
            kafka.fault(&FaultSpec::on(&[key]).count()).unwrap().wait(4, TIMEOUT).unwrap();
        }
        assert_uncommitted(&kafka);
        consumer.commit_consumer_state(CommitMode::Sync).unwrap();
        kafka.group("billing").wait_caught_up().unwrap();
    }
}

#[test]
fn a_consumer_that_stores_offsets_after_processing_can_commit_quickly() {
    let kafka = Weir::start().unwrap();
    let mut config = slow(&kafka, "classic");
    config.extend(quick_consumer_config("classic"));
    config.set("enable.auto.offset.store", "false").set("auto.commit.interval.ms", "100");
    let consumer = subscribe(&config);
    kafka.produce("orders", None, Some(b"tea")).unwrap();
    let message = receive(&consumer);

    kafka.fault(&FaultSpec::on(&["Heartbeat"]).count()).unwrap().wait(4, TIMEOUT).unwrap();
    assert_uncommitted(&kafka);
    consumer.store_offset_from_message(&message).unwrap();
    kafka.group("billing").wait_caught_up().unwrap();
}

#[test]
#[ignore = "the next test runs it"]
fn slow_commits() {
    let kafka = Weir::start().unwrap();
    let consumer = subscribe(&slow(&kafka, "classic"));
    for _ in 0..2 {
        kafka.produce("orders", None, Some(b"tea")).unwrap();
        receive(&consumer);
        thread::scope(|scope| {
            scope.spawn(|| kafka.group("billing").wait_caught_up().unwrap());
            thread::sleep(Duration::from_secs(3)); // a slow handler
            consumer.commit_consumer_state(CommitMode::Sync).unwrap();
        });
    }
}

#[test]
fn a_test_that_passes_prints_one_hint() {
    let mut command = Command::new(std::env::current_exe().unwrap());
    let output = command.args(["--ignored", "--exact", "slow_commits"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(text.matches("committed nothing for").count(), 1, "{text}");
}
