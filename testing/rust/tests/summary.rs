//! What a failed test prints.

use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use weir_testing::Weir;

#[test]
#[ignore = "the other tests run it"]
fn failing() {
    let kafka = Weir::start().unwrap();
    kafka.produce("orders", None, Some(b"tea")).unwrap();
    panic!("on purpose");
}

fn command() -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--ignored", "--exact", "failing"]);
    command
}

#[test]
fn a_failed_test_prints_one_summary() {
    let output = String::from_utf8(command().output().unwrap().stdout).unwrap();
    for part in ["Clients: none", "value tea", "level=INFO"] {
        assert_eq!(output.matches(part).count(), 1, "{part} in {output}");
    }
}

#[test]
fn a_failed_test_keeps_its_broker() {
    let mut command = command();
    command.env("WEIR_KEEP_FAILED", "1").stdout(Stdio::null()).stderr(Stdio::piped());
    let mut run = command.spawn().unwrap();
    let lines = BufReader::new(run.stderr.as_mut().unwrap()).lines().map_while(Result::ok);
    let output: String = lines.take_while(|line| !line.contains("Ctrl-C")).collect();
    let console = TcpStream::connect(output.rsplit('/').next().unwrap());
    run.kill().unwrap();
    run.wait().unwrap();
    assert!(output.contains("on purpose") && output.contains("value tea"), "{output}");
    assert!(!output.contains("variables WEIR_KEEP_FAILED"), "{output}");
    console.unwrap();
}

#[test]
fn a_failed_test_saves_a_report() {
    let directory = std::env::temp_dir().join(format!("weir-reports-{}", std::process::id()));
    let output = command().env("WEIR_REPORT_DIR", &directory).output().unwrap().stdout;
    let output = String::from_utf8(output).unwrap();
    let files: Vec<_> = std::fs::read_dir(&directory).unwrap().map(|f| f.unwrap().path()).collect();
    let page = std::fs::read_to_string(&files[0]).unwrap();
    std::fs::remove_dir_all(&directory).unwrap();
    assert_eq!(files.len(), 1);
    assert!(page.contains("<bdi>tea</bdi>"), "{page}");
    assert!(output.contains(directory.join("failing-").to_str().unwrap()), "{output}");
    assert!(!output.contains("WEIR_REPORT_DIR"), "{output}");
}
