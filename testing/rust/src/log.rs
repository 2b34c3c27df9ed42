//! Keeps a broker's log, and shows it with the findings when a thread that has used the broker panics.

use std::cell::RefCell;
use std::collections::VecDeque;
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
                used.iter().filter_map(Weak::upgrade).for_each(|log| log.show());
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
    pub fn show_once(&self) {
        if !self.shown.load(Ordering::Relaxed) {
            self.show();
        }
    }

    fn show(&self) {
        self.shown.store(true, Ordering::Relaxed);
        let text = self.text();
        if !text.is_empty() {
            eprintln!("log of the Kafka broker:\n{text}");
        }
        if let Some(text) = self.control_url.get().and_then(|url| crate::findings::summary(url)) {
            eprint!("findings of the Kafka broker:\n{text}");
        }
    }
}
