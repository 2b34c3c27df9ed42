use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use weir_testing::{Error, Weir};

static KAFKA: LazyLock<Weir> = LazyLock::new(|| Weir::start().unwrap());

fn assert_refused<T: std::fmt::Debug>(result: Result<T, Error>, reason: &str) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains(reason), "{error:?} does not contain {reason:?}");
}

#[test]
fn the_readme_and_the_manual_begin_with_the_test_in_this_folder() {
    let example = concat!("```rust\n", include_str!("order.rs"), "```");
    assert!(include_str!("../README.md").contains(example));
    assert!(include_str!("../../../docs/stack/rust.md").contains(example));
}

#[test]
fn records_come_back_in_order() {
    KAFKA.create_topic("drinks", 1).unwrap();
    KAFKA.produce("drinks", Some(b"17"), Some(b"tea")).unwrap();
    KAFKA.produce("drinks", Some(b"\xff"), None).unwrap();
    let found = KAFKA.records("drinks").unwrap();
    assert_eq!(found.iter().map(|r| r.offset).collect::<Vec<_>>(), [0, 1]);
    assert_eq!(found[0].value.as_deref(), Some(&b"tea"[..]));
    assert_eq!((found[1].key.as_deref(), &found[1].value), (Some(&b"\xff"[..]), &None));
}

#[test]
fn mistakes_have_the_words_of_the_broker() {
    assert_refused(KAFKA.create_topic("a topic", 1), "Topic name is invalid");
    assert_refused(KAFKA.records("missing"), "topic \"missing\" does not exist");
    let none = KAFKA.wait_for_records("missing", 1, Duration::ZERO);
    assert_refused(none, "timed out reading topic \"missing\"");
}

#[test]
fn a_reset_returns_to_the_fixtures() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("records")).unwrap();
    std::fs::write(folder.path().join("records/orders.jsonl"), r#"{"value": "tea"}"#).unwrap();
    let own = Weir::builder().fixtures(folder.path()).emulate("2.8").nodes(2).start().unwrap();
    assert_eq!(own.bootstrap_servers().split(',').count(), 2);
    own.produce("orders", None, Some(b"milk")).unwrap();
    assert_eq!(own.records("orders").unwrap().len(), 2);
    own.reset().unwrap();
    assert_eq!(own.records("orders").unwrap().len(), 1);
}

#[test]
fn a_broker_that_cannot_start_says_why() {
    let taken = format!("PLAINTEXT://{}", KAFKA.bootstrap_servers());
    assert_refused(Weir::builder().setting("listeners", taken).start(), "in use");
    assert_refused(
        Weir::builder().setting("num.partitons", 3).start(),
        "did you mean num.partitions?",
    );
    assert_refused(Weir::builder().timeout(Duration::ZERO).start(), "not ready after 0ns");
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("weir");
    assert_refused(Weir::builder().program(&program).start(), "the variable WEIR_BINARY");
    std::fs::write(&program, "not a program").unwrap();
    assert_refused(Weir::builder().program(&program).start(), "not executable");
}

#[test]
#[cfg(unix)]
fn another_program_is_named() {
    assert_refused(Weir::builder().program("echo").start(), "may be another program");
    assert_refused(Weir::builder().program("false").start(), "did not start (exit status: 1)");
}

/// The next test runs this one in a process of its own.
#[test]
#[ignore = "it prints a warning"]
fn misspelled() {
    Weir::builder().arguments(["--override", "num.partitons=3"]).start().unwrap();
}

#[test]
fn a_test_that_passes_shows_a_mistaken_config() {
    let mut test = Command::new(std::env::current_exe().unwrap());
    let output = test.args(["--ignored", "misspelled"]).output().unwrap();
    let shown = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && shown.contains("did you mean num.partitions?"), "{shown}");
}

/// The next test runs this one in a process of its own, and kills it.
#[test]
#[ignore = "it waits to be killed"]
fn forgetful() {
    println!("\naddress {}", KAFKA.bootstrap_servers());
    std::thread::sleep(Duration::from_secs(60));
}

#[test]
fn a_killed_test_leaves_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let mut test = Command::new(std::env::current_exe().unwrap())
        .args(["--ignored", "--nocapture", "forgetful"])
        .env("TMPDIR", folder.path())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(test.stdout.take().unwrap()).lines().map_while(Result::ok);
    let address = lines.find(|line| line.starts_with("address ")).unwrap()[8..].to_owned();
    assert!(TcpStream::connect(&address).is_ok());
    test.kill().unwrap();
    test.wait().unwrap();
    let end = Instant::now() + Duration::from_secs(30);
    while TcpStream::connect(&address).is_ok() || folder.path().read_dir().unwrap().next().is_some()
    {
        assert!(Instant::now() < end, "{address} or its files are left");
        std::thread::sleep(Duration::from_millis(10));
    }
}
