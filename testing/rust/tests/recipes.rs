//! Tests that break Kafka on purpose, with the crate rdkafka. None of them sleeps.

use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{ClientConfig, Message};
use weir_testing::{ALL_BROKERS, FaultSpec, Query, Shutdown, Weir};

const TIMEOUT: Duration = Duration::from_secs(60);

#[test]
fn a_lost_response_duplicates_a_record_unless_the_producer_is_idempotent() {
    for (idempotence, copies) in [("false", 2), ("true", 1)] {
        let kafka = start();
        let producer = config(&kafka).set("enable.idempotence", idempotence).create().unwrap();

        let lost = FaultSpec::on(&["Produce"]).topic("orders").lose_response();
        let fault = kafka.fault(&lost).unwrap();
        send(&producer, "tea");

        assert_eq!(fault.hits().unwrap(), 1);
        assert_eq!(kafka.records("orders").unwrap().len(), copies);
    }
}

#[test]
fn a_failed_commit_redelivers() {
    let kafka = start();
    kafka.produce("orders", None, Some(b"tea")).unwrap();
    let rejected = FaultSpec::on(&["OffsetCommit"]).group("billing");
    let _fault = kafka.fault(&rejected.error("OFFSET_METADATA_TOO_LARGE")).unwrap();

    let first = consumer(&kafka);
    assert_eq!(receive(&first), "tea");
    first.commit_consumer_state(CommitMode::Sync).unwrap_err();
    drop(first);

    let second = consumer(&kafka);
    assert_eq!(receive(&second), "tea");
    second.commit_consumer_state(CommitMode::Sync).unwrap();
    kafka.group("billing").wait_caught_up().unwrap();
}

#[test]
fn a_consumer_survives_a_crash() {
    let kafka = start();
    let consumer = consumer(&kafka);
    kafka.produce("orders", None, Some(b"tea")).unwrap();
    assert_eq!(receive(&consumer), "tea");
    consumer.commit_consumer_state(CommitMode::Sync).unwrap();

    kafka.restart_broker(ALL_BROKERS, Shutdown::Crash).unwrap();

    kafka.produce("orders", None, Some(b"coffee")).unwrap();
    assert_eq!(receive(&consumer), "coffee");
}

#[test]
fn an_aborted_transaction_shows_no_records() {
    let kafka = start();
    let producer: BaseProducer = config(&kafka).set("transactional.id", "shop").create().unwrap();
    producer.init_transactions(TIMEOUT).unwrap();
    producer.begin_transaction().unwrap();
    send(&producer, "tea");
    producer.abort_transaction(TIMEOUT).unwrap();

    assert_eq!(kafka.records("orders").unwrap(), []);
    assert_eq!(kafka.records_with(&Query::of("orders").uncommitted()).unwrap().len(), 1);
}

fn start() -> Weir {
    let kafka = Weir::start().unwrap();
    kafka.create_topic("orders", 1).unwrap();
    kafka
}

/// Returns the configs of a client that retries quickly.
fn config(kafka: &Weir) -> ClientConfig {
    let mut config: ClientConfig = kafka.client_config().into_iter().collect();
    config.set("retry.backoff.ms", "10").set("reconnect.backoff.ms", "10");
    config
}

/// Returns a member of the group billing, which commits only when the test says so.
fn consumer(kafka: &Weir) -> BaseConsumer {
    let consumer: BaseConsumer = config(kafka)
        .set("group.id", "billing")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false")
        .create()
        .unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    consumer
}

fn send(producer: &BaseProducer, value: &str) {
    producer.send(BaseRecord::<(), _>::to("orders").payload(value)).unwrap();
    producer.flush(TIMEOUT).unwrap();
}

/// Returns the next value. It skips errors, because the client reports each lost connection.
fn receive(consumer: &BaseConsumer) -> String {
    let end = Instant::now() + TIMEOUT;
    while Instant::now() < end {
        if let Some(Ok(record)) = consumer.poll(Duration::from_millis(100)) {
            return String::from_utf8_lossy(record.payload().unwrap()).into_owned();
        }
    }
    panic!("no record after {TIMEOUT:?}");
}
