//! The HTML report of a failed test, which `WEIR_REPORT_DIR` asks for.

use std::error::Error;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ureq::http::Request;

use crate::control::text;
use crate::http;

/// Saves a broker's report if one is asked for, and returns a line about it.
pub fn save(control_url: &str) -> Option<String> {
    let directory = std::env::var_os("WEIR_REPORT_DIR").filter(|path| !path.is_empty())?;
    Some(match write(control_url, Path::new(&directory)) {
        Ok(path) => format!("report of the Kafka broker: {}\n", path.display()),
        Err(error) => format!("cannot save the report of the Kafka broker: {error}\n"),
    })
}

fn write(control_url: &str, directory: &Path) -> Result<PathBuf, Box<dyn Error>> {
    let request = Request::post(format!("{control_url}/report/get?timeout_ms=2000"));
    let page = text(&http::send(request, "{}", Duration::from_secs(3))?, "html")?;
    // The test harness names each thread after its test.
    let thread = std::thread::current();
    let name = thread.name().unwrap_or("test").replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let (name, random) = (&name[name.len().saturating_sub(100)..], RandomState::new().hash_one(0));
    let path = std::path::absolute(directory)?.join(format!("{name}-{:08x}.html", random >> 32));
    std::fs::create_dir_all(directory)?;
    std::fs::write(&path, page)?;
    Ok(path)
}
