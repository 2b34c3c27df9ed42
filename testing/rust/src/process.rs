use std::ffi::{OsStr, OsString};
use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::log::Log;
use crate::{Error, Result};

const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const PORTS_KEPT: usize = 4000;

/// A new broker avoids these ports, to which a client that a test has leaked still connects.
static USED_PORTS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Keeps later brokers off these ports.
pub fn remember_ports(bootstrap_servers: &str) {
    let addresses = bootstrap_servers.split(',').filter_map(|address| address.rsplit_once(':'));
    let mut ports = USED_PORTS.lock().unwrap_or_else(PoisonError::into_inner);
    ports.extend(addresses.map(|(_, port)| port.to_owned()));
    let excess = ports.len().saturating_sub(PORTS_KEPT);
    ports.drain(..excess);
}

/// A process that ends when its standard input is closed, also if the test is killed.
#[derive(Debug)]
pub struct Process {
    child: Child,
    pub log: Arc<Log>,
    reader: Option<JoinHandle<()>>,
}

impl Process {
    /// Starts a program, and returns the process with its first line on standard output.
    pub fn start(
        program: &OsStr,
        arguments: &[OsString],
        inherit_env: bool,
        timeout: Duration,
    ) -> Result<(Self, String)> {
        let log = Arc::<Log>::default();
        let mut command = Command::new(program);
        if !inherit_env {
            drop_settings(&mut command, &log);
        }
        let used_ports = USED_PORTS.lock().unwrap_or_else(PoisonError::into_inner).join(",");
        let mut child = command
            .args(arguments)
            .env("WEIR_USED_PORTS", used_ports)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|e| Error(explain(program, &e)))?;
        // The broker waits while the pipe is full, so a thread has to read it all the time.
        let reader = child.stderr.take().map(|pipe| {
            let log = Arc::clone(&log);
            std::thread::spawn(move || read_log(pipe, &log))
        });
        let (sender, first) = channel();
        if let Some(pipe) = child.stdout.take() {
            std::thread::spawn(move || {
                let mut line = String::new();
                let read = BufReader::new(pipe).read_line(&mut line);
                let _ = sender.send(read.map_or_default(|_| line));
            });
        }
        let mut process = Self { child, log, reader };
        let line = match first.recv_timeout(timeout) {
            Ok(line) if line.starts_with('{') => return Ok((process, line)),
            other => other,
        };
        process.stop();
        let reason = match (line, process.child.try_wait()) {
            (Err(RecvTimeoutError::Timeout), _) => format!("was not ready after {timeout:?}"),
            (Ok(line), _) if !line.is_empty() => {
                format!("may be another program, because it printed {line:?} instead of addresses")
            }
            (_, Ok(Some(status))) => format!("did not start ({status})"),
            _ => "did not start".to_owned(),
        };
        let log = process.log.text();
        let log = if log.is_empty() { "its log is empty" } else { &log };
        Err(Error(format!("weir {reason}: {log}")))
    }

    /// Ends the process. It removes its files.
    fn stop(&mut self) {
        drop(self.child.stdin.take());
        let end = Instant::now() + STOP_TIMEOUT;
        while matches!(self.child.try_wait(), Ok(None)) {
            if Instant::now() > end {
                let _ = self.child.kill();
                let _ = self.child.wait();
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        if let Some(reader) = self.reader.take() {
            let _ = reader.join();
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Removes the variables that are meant for the application, or for the developer's own broker.
fn drop_settings(command: &mut Command, log: &Log) {
    let mut names = Vec::new();
    for (variable, _) in std::env::vars_os() {
        let name = variable.to_string_lossy().into_owned();
        if (name.starts_with("KAFKA_") || name.starts_with("WEIR_") || name == "CLUSTER_ID")
            && !matches!(
                name.as_str(),
                "WEIR_BINARY"
                    | "WEIR_ADDRESSES"
                    | "WEIR_KEEP_FAILED"
                    | "WEIR_REPORT_DIR"
                    | "WEIR_TEST_TIMING"
            )
        {
            command.env_remove(variable);
            names.push(name);
        }
    }
    if !names.is_empty() {
        names.sort();
        let notice = format!(
            "weir-testing: the broker does not get the variables {}; to pass them, use the option \
             inherit_env",
            names.join(", ")
        );
        eprintln!("{notice}");
        log.push(notice);
    }
}

fn read_log(pipe: ChildStderr, log: &Log) {
    for line in BufReader::new(pipe).split(b'\n').map_while(std::result::Result::ok) {
        let line = String::from_utf8_lossy(&line).into_owned();
        if line.contains("WARN") && line.contains("(set by ") {
            // A mistaken config matters to tests that pass too, for which eprintln! is captured.
            let _ = writeln!(std::io::stderr(), "weir-testing: {line}");
        }
        log.push(line);
    }
}

fn explain(program: &OsStr, error: &std::io::Error) -> String {
    let reason = match error.kind() {
        ErrorKind::NotFound => {
            "the binary was not found. Build it with make build, and put its path in the variable \
             WEIR_BINARY. An antivirus program may have removed the file"
                .to_owned()
        }
        ErrorKind::PermissionDenied => {
            "it is not executable, or its disk is mounted with the option noexec".to_owned()
        }
        _ => error.to_string(),
    };
    format!("{} cannot run: {reason}", Path::new(program).display())
}
