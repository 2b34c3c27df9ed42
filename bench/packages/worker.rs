//! The worker of the Rust package. main.go describes its commands.
use std::error::Error;

use weir_testing::Weir;

fn main() -> Result<(), Box<dyn Error>> {
    let mut kafka = None;
    for line in std::io::stdin().lines() {
        let line = line?;
        let mut count = 0;
        match (line.split_once(' ').unwrap_or((&line, "")), &kafka) {
            (("start", fixtures), _) => kafka = Some(Weir::builder().fixtures(fixtures).start()?),
            (("produce", n), Some(kafka)) => {
                for _ in 0..n.parse::<u32>()? {
                    kafka.produce("t0", Some(b"anna"), Some(b"tea"))?;
                }
            }
            (("read", _), Some(kafka)) => count = kafka.records("t0")?.len(),
            _ => {}
        }
        println!("{count}");
    }
    Ok(())
}
