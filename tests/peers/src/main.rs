//! Both ends of a cold join with another library: `sync-peers LIBRARY FOLDER SIZE [ADDRESS]`.
//!
//! Without an address it writes `SIZE` entries, prints its address and serves them. With one it
//! joins, and prints the seconds that took. Either way it runs until standard input closes.

mod docs;
mod panda;

use std::{fmt::Display, path::Path};

use anyhow::{Result, bail};
use tokio::io::AsyncReadExt;

// The workload of row `cold-join` in `crates/osier-bench`.
const AUTHORS: usize = 1_000;
const BODY_BYTES: usize = 300;

#[tokio::main]
async fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [library, folder, size, address @ ..] = &args[..] else {
        bail!("usage: sync-peers iroh-docs|p2panda FOLDER SIZE [ADDRESS]");
    };
    let folder = Path::new(folder);
    let size = size.parse()?;
    match (library.as_str(), address.first()) {
        ("iroh-docs", None) => docs::serve(folder, size).await,
        ("iroh-docs", Some(address)) => docs::join(folder, size, address).await,
        ("p2panda", None) => panda::serve(folder, size).await,
        ("p2panda", Some(address)) => panda::join(folder, size, address).await,
        _ => bail!("{library} is neither iroh-docs nor p2panda"),
    }
}

fn body(n: usize) -> String {
    format!("{n:BODY_BYTES$}")
}

async fn announce_and_wait(line: impl Display) -> Result<()> {
    println!("{line}");
    tokio::io::stdin().read_to_end(&mut Vec::new()).await?;
    Ok(())
}
