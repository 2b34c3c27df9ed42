//! Keeps a broker's log, and shows it with the summary when a thread that has used the broker panics.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Once, OnceLock, PoisonError, Weak};

const LINES_KEPT: usize = 10_000;

thread_local! {
    /// The logs of the brokers that this thread has used. Each test has a thread of its own.
    static USED: RefCell<Vec<Weak<Log>>> = const { RefCell::new(Vec::new()) };
}

#[derive(Debug, Default)]
pub struct Log {
    lines: Mutex<VecDeque<String>>,
    control_url: OnceLock<String>,
    shown: AtomicBool,
}

impl Log {
    pub fn add_findings_of(&self, control_url: &str) {
        self.control_url.get_or_init(|| control_url.to_owned());
    }

    pub fn push(&self, line: String) {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        lines.push_back(line);
        if lines.len() > LINES_KEPT {
            lines.pop_front();
        }
    }

    pub fn text(&self) -> String {
        let lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        lines.iter().map(String::as_str).collect::<Vec<_>>().join("\n")
    }

    /// Shows the log if this thread panics. That takes a hook, because a `static` is never dropped.
    pub fn show_on_panic(self: &Arc<Self>) {
        static HOOK: Once = Once::new();
        if std::thread::panicking() {
            return; // set_hook would abort the process
        }
        HOOK.call_once(|| {
            let previous = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |info| {
                let used = USED.try_with(RefCell::take).unwrap_or_default();
                let logs: Vec<_> = used.iter().filter_map(Weak::upgrade).collect();
                show(&logs, &info.to_string());
                previous(info);
            }));
        });
        let own = Arc::downgrade(self);
        // This fails only while the thread ends.
        let _ = USED.try_with(|used| {
            let mut used = used.borrow_mut();
            used.retain(|log| log.strong_count() > 0 && !log.ptr_eq(&own));
            used.push(own);
        });
    }

    /// Shows the log unless the hook has: a test can replace the hook.
    pub fn show_once(self: &Arc<Self>) {
        if !self.shown.load(Ordering::Relaxed) {
            show(&[Arc::clone(self)], "the test has panicked");
        }
    }

    fn report(&self) -> String {
        self.shown.store(true, Ordering::Relaxed);
        let summary = self.control_url.get().and_then(|url| crate::findings::summary(url));
        let saved = self.control_url.get().and_then(|url| crate::report::save(url));
        let text = self.text();
        let lines: Vec<_> = text.lines().filter(|line| !is_routine(line)).collect();
        let log = (!lines.is_empty())
            .then(|| format!("log of the Kafka broker:\n{}\n", lines.join("\n")));
        log.into_iter().chain(summary).chain(saved).collect()
    }
}

/// Whether a line would only hide the summary. The broker's address is not routine.
fn is_routine(line: &str) -> bool {
    matches!(line.split(' ').nth(1), Some("level=INFO" | "level=DEBUG"))
        && !line.contains("msg=\"ready: ")
        && !line.contains(" finding=")
}

/// Prints the reports. With `WEIR_KEEP_FAILED`, the brokers then run until the user interrupts.
fn show(logs: &[Arc<Log>], failure: &str) {
    let report: String = logs.iter().map(|log| log.report()).collect();
    let urls = logs.iter().filter_map(|log| log.control_url.get());
    let consoles: Vec<_> = urls.filter_map(|url| url.split("/control/").next()).collect();
    if consoles.is_empty() || std::env::var("WEIR_KEEP_FAILED").as_deref() != Ok("1") {
        eprint!("{report}");
        return;
    }
    // eprintln! is captured until the test ends.
    let _ = writeln!(
        std::io::stderr(),
        "\n{failure}\n{report}WEIR_KEEP_FAILED: the broker keeps running. Its console is at {}\n\
         Press Ctrl-C to end the tests.",
        consoles.join(" ")
    );
    loop {
        std::thread::park();
    }
}
