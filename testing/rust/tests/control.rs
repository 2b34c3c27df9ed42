use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use serde_json::json;
use weir_testing::{
    ALL_BROKERS, Error, FaultSpec, NewRecord, NewTopic, Query, Record, Shutdown, Weir,
};

const TIMEOUT: Duration = Duration::from_secs(60);

static KAFKA: LazyLock<Weir> = LazyLock::new(|| Weir::start().unwrap());

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{text:?} does not contain {part:?}");
}

#[track_caller]
fn assert_rejected<T: std::fmt::Debug>(result: Result<T, Error>, reason: &str) {
    assert_contains(&result.unwrap_err().to_string(), reason);
}

fn config(kafka: &Weir) -> ClientConfig {
    kafka.client_config().into_iter().collect()
}

fn send(producer: &BaseProducer, topic: &str) {
    producer.send(BaseRecord::<(), _>::to(topic).payload("tea")).unwrap();
    producer.flush(TIMEOUT).unwrap();
}

fn unused() -> FaultSpec {
    FaultSpec::on(&["Produce"]).topic("unused").disconnect()
}

/// Runs an ignored test in a process of its own, and returns whether it passed, and its output.
fn run(test: &str, variables: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--ignored", "--exact", test, "--show-output"]).envs(variables.iter().copied());
    let output = command.output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert_contains(&printed, "running 1 test");
    (output.status.success(), printed)
}

#[test]
fn records_have_headers_and_timestamps() {
    KAFKA.create_topic_with(&NewTopic::named("full").partitions(7)).unwrap();
    let record = NewRecord::to("full").partition(2).timestamp(1234).key("").value("");
    let record = record.header("a", Some(b"\xff")).header("a", None).header("b", Some(b""));
    let written = KAFKA.produce_with(&record).unwrap();
    assert_eq!((written.partition, written.offset), (2, 0));

    let found = KAFKA.records_with(&Query::of("full").partition(2)).unwrap().remove(0);
    assert_eq!(found.timestamp, 1234);
    let headers = [("a", Some(vec![255])), ("a", None), ("b", Some(vec![]))];
    assert_eq!(found.headers, headers.map(|(name, value)| (name.to_owned(), value)));
    let plain = Record { partition: 2, offset: 0, key: Some(vec![]), value: Some(vec![]) };
    assert_eq!(KAFKA.wait_for_records("full", 1, Duration::ZERO).unwrap(), [plain]);
    assert_eq!(KAFKA.records_with(&Query::of("full").partition(1)).unwrap(), []);
    assert_eq!(KAFKA.records_with(&Query::of("absent").missing_ok()).unwrap(), []);

    // The CRC-32 of this key is 0xcbf43926.
    let keyed = NewRecord::to("full").key("123456789").partitioner("crc32");
    assert_eq!(i64::from(KAFKA.produce_with(&keyed).unwrap().partition), 0xcbf4_3926 % 7);
}

#[test]
fn clean_compacts() {
    let topic = NewTopic::named("compacted").config("cleanup.policy", "compact");
    KAFKA.create_topic_with(&topic).unwrap();
    KAFKA.produce("compacted", Some(b"17"), Some(b"tea")).unwrap();
    KAFKA.produce("compacted", Some(b"17"), Some(b"milk")).unwrap();
    KAFKA.clean("compacted").unwrap();
    assert_eq!(KAFKA.records("compacted").unwrap().len(), 1);
}

#[test]
fn a_group_is_described_and_disturbed() {
    let kafka = Weir::start().unwrap();
    kafka.produce("orders", None, Some(b"tea")).unwrap();
    let consumer: BaseConsumer = config(&kafka)
        .set("group.id", "billing")
        .set("client.id", "app")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false")
        .set("heartbeat.interval.ms", "30000") // so it does not join again during the test
        .create()
        .unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    consumer.iter().next().unwrap().unwrap();
    consumer.commit_consumer_state(CommitMode::Sync).unwrap();

    let group = kafka.group("billing");
    assert_eq!(group.wait_positions().unwrap().members[0].client_id, "app");
    assert_eq!(group.wait_caught_up().unwrap().partitions[0].committed, Some(1));
    assert_rejected(
        group.clone().topics(&["typo"]).timeout(Duration::from_millis(100)).wait_caught_up(),
        "timed out",
    );
    let impatient = group.clone().members(2).timeout(Duration::from_millis(100));
    assert_rejected(impatient.wait_caught_up(), "timed out");
    assert_rejected(group.evict(Some("nobody")), "nobody");
    group.rebalance().unwrap();
    group.rewind().unwrap();
    assert_eq!(group.describe().unwrap().partitions[0].lag, 1);
    group.rewind_to("orders", Some(0), Some(1)).unwrap();
    assert!(group.describe().unwrap().partitions[0].caught_up);
    kafka.reset_all_members().unwrap();
}

#[test]
fn hits_outlive_the_fault_and_the_broker() {
    let kafka = Weir::builder().secure("sasl").start().unwrap();
    assert_eq!((kafka.rest_url(), &*kafka.security()["mechanism"]), (None, "PLAIN"));
    kafka.create_topic("orders", 1).unwrap();
    let spec = FaultSpec::on(&["Produce"]).topic("orders").partition(0).client_id("app").times(2);
    let spec = spec.broker(kafka.brokers().unwrap()[0].id).delay(Duration::from_millis(1));
    let fault = kafka.fault(&spec.error("NOT_ENOUGH_REPLICAS").after()).unwrap();
    assert_eq!(kafka.faults().unwrap().len(), 1);
    send(&config(&kafka).set("client.id", "app").create().unwrap(), "orders");
    fault.wait(2, TIMEOUT).unwrap();
    assert_rejected(fault.wait(3, Duration::ZERO), "timed out");
    assert_eq!(kafka.records("orders").unwrap().len(), 3);
    kafka.reset().unwrap();
    drop(kafka);
    assert_eq!(fault.hits().unwrap(), 2);
    assert_rejected(fault.wait(3, TIMEOUT), "removed before");
}

#[test]
fn a_fault_that_never_fired_fails_the_test() {
    let panic_of = |body: &dyn Fn(Weir)| {
        let kafka = Weir::start().unwrap();
        *catch_unwind(AssertUnwindSafe(|| body(kafka))).unwrap_err().downcast::<String>().unwrap()
    };
    assert_contains(&panic_of(&|kafka| drop(kafka.fault(&unused()))), "unused");
    assert_contains(&panic_of(&|kafka| std::mem::forget(kafka.fault(&unused()))), "never fired");
    let earlier = panic_of(&|kafka| {
        let _fault = kafka.fault(&unused()).unwrap();
        kafka.records("earlier").unwrap();
    });
    assert_contains(&earlier, "earlier");

    let kafka = Weir::start().unwrap();
    drop(kafka.fault(&unused().optional()).unwrap());
    assert_rejected(kafka.fault(&unused()).unwrap().during(|| Ok(())), "never fired");
    assert_rejected(kafka.fault(&unused()).unwrap().during(|| kafka.records("earlier")), "earlier");
    let fault = kafka.fault(&unused()).unwrap();
    assert_rejected(kafka.reset(), "never fired");
    assert_eq!(fault.hits().unwrap(), 0);
    assert_rejected(kafka.fault(&FaultSpec::on(&["Product"]).disconnect()), "Produce");
}

#[test]
fn brokers_stop_and_leaders_move() {
    let kafka = Weir::builder().nodes(3).start().unwrap();
    let states = || kafka.brokers().unwrap().into_iter().map(|b| b.state).collect::<Vec<_>>();
    kafka.create_topic_with(&NewTopic::named("orders").replication_factor(3)).unwrap();
    let last = kafka.brokers().unwrap()[2].id;
    assert_eq!(kafka.move_leader("orders", 0, last).unwrap(), last);
    assert_ne!(kafka.move_leader("orders", 0, None).unwrap(), last);
    kafka.stop_broker(last, Shutdown::Clean).unwrap();
    assert_eq!(states(), ["running", "running", "stopped"]);
    kafka.start_broker(ALL_BROKERS).unwrap();
    assert_eq!(states(), ["running"; 3]);
}

#[test]
fn a_fenced_producer_cannot_commit() {
    KAFKA.create_topic("fenced", 1).unwrap();
    let producer: BaseProducer = config(&KAFKA).set("transactional.id", "shop").create().unwrap();
    producer.init_transactions(TIMEOUT).unwrap();
    producer.begin_transaction().unwrap();
    send(&producer, "fenced");
    KAFKA.fence_producer("shop").unwrap();
    producer.commit_transaction(TIMEOUT).unwrap_err();
    assert_eq!(KAFKA.records("fenced").unwrap(), []);
}

#[test]
#[ignore = "the next test runs it"]
fn with_variables() {
    let partitions = |kafka: Weir| {
        kafka.create_topic_with(&NewTopic::named("orders")).unwrap();
        kafka.produce_with(&NewRecord::to("orders").partition(6)).is_ok()
    };
    assert!(!partitions(Weir::start().unwrap()));
    assert!(partitions(Weir::builder().inherit_env(true).start().unwrap()));
}

#[test]
fn the_broker_does_not_get_the_variables_of_the_application() {
    let variables = [("KAFKA_NUM_PARTITIONS", "7"), ("WEIR_TOKEN", "secret")];
    let (passed, output) = run("with_variables", &variables);
    assert!(passed && !output.contains("secret"), "{output}");
    assert_contains(&output, "KAFKA_NUM_PARTITIONS");
    assert_contains(&output, "WEIR_TOKEN");
}

#[test]
fn the_broker_gets_the_timing() {
    let (passed, output) = run("with_variables", &[("WEIR_TEST_TIMING", "slow")]);
    assert!(!passed);
    assert_contains(&output, "test.timing");
    let mut notices = output.lines().filter(|line| line.contains("does not get the variables"));
    assert!(!notices.any(|line| line.contains("WEIR_TEST_TIMING")), "{output}");
}

#[test]
#[ignore = "the next test runs it"]
fn failing() {
    std::thread::spawn(|| LazyLock::force(&KAFKA)).join().unwrap();
    KAFKA.records("missing").unwrap();
}

#[test]
fn a_failed_test_shows_the_log_of_a_static_broker() {
    let (passed, output) = run("failing", &[]);
    assert!(!passed);
    assert_contains(&output, "log of the Kafka broker");
}

fn check_produce_many(kafka: &Weir, topic: &str) {
    kafka.create_topic(topic, 2).unwrap();
    let record =
        |partition, value| NewRecord::to(topic).partition(partition).key("17").value(value);
    let written = kafka.produce_many(&[record(1, "a"), record(0, "b"), record(1, "c")]).unwrap();
    let positions: Vec<_> = written.iter().map(|w| (w.partition, w.offset)).collect();
    assert_eq!(positions, [(1, 0), (0, 0), (1, 1)]);
    let found = kafka.records(topic).unwrap().into_iter();
    let texts: Vec<_> = found.flat_map(|r| [r.key, r.value]).flatten().flatten().collect();
    assert_eq!(texts, b"17b17a17c");

    assert_eq!(kafka.produce_many(&[]).unwrap(), []);
    for other in [NewRecord::to("other"), record(0, "b").partitioner("crc32")] {
        assert_rejected(kafka.produce_many(&[record(0, "a"), other]), "record 1");
    }
    assert_rejected(kafka.produce_many(&[record(0, "a"), record(2, "b")]), "artition");
}

#[test]
fn many_records_are_written_in_order() {
    check_produce_many(&KAFKA, "many");
}

#[test]
fn a_response_can_exceed_ten_megabytes() {
    KAFKA.produce_many(&vec![NewRecord::to("large").value(vec![0; 900_000]); 9]).unwrap();
    assert_eq!(KAFKA.records("large").unwrap().len(), 9);
}

#[test]
#[ignore = "the next test runs it"]
fn with_rest_proxy() {
    let kafka = Weir::connect().unwrap();
    kafka.create_topic("proxied", 1).unwrap();
    kafka.produce("proxied", None, Some(b"tea")).unwrap();
    assert_eq!(kafka.wait_for_records("proxied", 1, TIMEOUT).unwrap().len(), 1);
    check_produce_many(&kafka, "many-proxied");
    kafka.produce("auto-created", None, None).unwrap();
    assert_rejected(kafka.produce_with(&NewRecord::to("proxied").timestamp(5)), "no control_url");
    kafka.create_topic("spread", 7).unwrap();
    let partition = |record| kafka.produce_many(&[record]).unwrap()[0].partition;
    assert_eq!([(); 10].map(|()| partition(NewRecord::to("spread"))), [0; 10]);
    assert_eq!(partition(NewRecord::to("spread").partition(3)), 3);
    assert_ne!(partition(NewRecord::to("spread").key("")), 0);
    assert_rejected(kafka.records("missing"), "topic missing");
    assert_rejected(kafka.records_with(&Query::of("proxied")), "no control_url");
    assert_rejected(kafka.group("billing").describe(), "no control_url");
}

#[test]
fn without_a_control_url_the_rest_proxy_is_used() {
    let addresses = serde_json::json!({
        "bootstrap_servers": KAFKA.bootstrap_servers(),
        "rest_url": KAFKA.rest_url(),
    });
    let (passed, output) = run("with_rest_proxy", &[("WEIR_ADDRESSES", &addresses.to_string())]);
    assert!(passed, "{output}");
}

#[test]
#[ignore = "the next test runs it"]
fn with_scripted_server() {
    let kafka = Weir::connect().unwrap();
    let records = [NewRecord::to("orders"), NewRecord::to("orders")];
    kafka.produce_many(&records).unwrap();
    assert_rejected(kafka.produce_many(&records), "rejected");
    assert_rejected(kafka.produce_many(&records), "does not respond");
    kafka.produce_many(&records).unwrap();
}

#[test]
fn calls_share_a_connection_and_never_repeat_a_write() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    // A request on another connection than this script expects gets no response.
    std::thread::spawn(move || {
        for statuses in [&[Some("200 OK"), Some("409 Conflict"), None][..], &[Some("200 OK")]] {
            let mut connection = BufReader::new(listener.accept().unwrap().0);
            for status in statuses {
                // Of the two records and the request, each ends with a brace.
                for _ in 0..3 {
                    connection.skip_until(b'}').unwrap();
                }
                let Some(status) = status else { break };
                let response = format!("HTTP/1.1 {status}\r\nContent-Length: 8\r\n\r\nrejected");
                connection.get_mut().write_all(response.as_bytes()).unwrap();
            }
        }
    });
    let addresses = json!({"bootstrap_servers": "unused", "control_url": url}).to_string();
    let (passed, output) = run("with_scripted_server", &[("WEIR_ADDRESSES", &addresses)]);
    assert!(passed, "{output}");
}

/// Makes the new group billing skip a record.
fn start_at_end(kafka: &Weir) {
    kafka.produce("orders", None, Some(b"tea")).unwrap();
    let consumer: BaseConsumer = config(kafka).set("group.id", "billing").create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    let end = std::time::Instant::now() + TIMEOUT;
    while consumer.assignment().unwrap().count() == 0 && std::time::Instant::now() < end {
        assert!(consumer.poll(Duration::from_millis(50)).is_none());
    }
    kafka.group("billing").wait_positions().unwrap();
    consumer.fetch_metadata(Some("ordres"), TIMEOUT).unwrap();
}

#[test]
#[ignore = "the next test runs it"]
fn failing_with_a_finding() {
    let kafka = Weir::connect().or_else(|_| Weir::start()).unwrap();
    start_at_end(&kafka);
    panic!("on purpose");
}

#[test]
fn a_failed_test_shows_the_findings() {
    let shared = Weir::start().unwrap();
    let addresses = serde_json::json!({
        "bootstrap_servers": shared.bootstrap_servers(),
        "control_url": shared.control_url(),
    });
    for addresses in [String::new(), addresses.to_string()] {
        let (passed, output) = run("failing_with_a_finding", &[("WEIR_ADDRESSES", &addresses)]);
        assert!(!passed);
        assert_contains(&output, "on purpose");
        assert_contains(&output, "missing-topic");
        assert_contains(&output, "summary of the Kafka broker:\nClients: ");
        assert_contains(&output, "\n  notice starts-at-end (group");
    }
    let found = &shared.findings().unwrap()[0];
    assert_eq!((&*found.name, found.group.as_deref()), ("starts-at-end", Some("billing")));
}

#[test]
fn faults_skip_and_count() {
    let spec = || FaultSpec::on(&["Produce"]).topic("counted");
    KAFKA.fault(&spec().count()).unwrap().remove().unwrap();
    let requests = KAFKA.fault(&spec().count()).unwrap();
    let fault = KAFKA.fault(&spec().skip(1).error("NOT_ENOUGH_REPLICAS")).unwrap();
    let producer = config(&KAFKA).create().unwrap();
    for hits in [(1, 0), (3, 1)] {
        send(&producer, "counted");
        assert_eq!((requests.hits().unwrap(), fault.hits().unwrap()), hits);
    }
}

#[test]
fn plain_text_gets_a_warning() {
    let (passed, printed) = run("readable_records", &[]);
    assert!(passed, "{printed}");
    assert_contains(&printed, "subject orders-value has a schema");
}

#[test]
#[ignore = "plain_text_gets_a_warning runs it"]
fn readable_records() {
    let kafka = Weir::start().unwrap();
    let schema = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}"#;
    let url = format!("{}/subjects/orders-value/versions", kafka.schema_registry_url().unwrap());
    let agent = ureq::Agent::from(ureq::Agent::config_builder().proxy(None).build());
    agent
        .post(url)
        .content_type("application/json")
        .send(json!({"schema": schema}).to_string())
        .unwrap();
    let order = json!({"id": 7});
    kafka.produce_with(&NewRecord::to("orders").readable_value(order.clone())).unwrap();
    kafka.produce("orders", None, Some(b"tea")).unwrap();
    let found = kafka.records_with(&Query::of("orders").readable()).unwrap();
    let values: Vec<_> = found.into_iter().map(|record| record.readable_value).collect();
    assert_eq!(values, [Some(order), None]);
}
