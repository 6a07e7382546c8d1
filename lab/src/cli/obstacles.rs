//! Tells why a transaction is not confirmed yet, while a command waits for it.

use std::io::{IsTerminal as _, Write as _};
use std::time::{Duration, Instant};

use synod_localnet::inspect::waiting;
use synod_localnet::nodes::reach::ReachablePeer;
use synod_text::escape;

use crate::shell::Shell;

/// Waits for `work`. Meanwhile, prints on standard error why `peer`'s chain does not grow, if it
/// has a reason.
pub(super) async fn explain_while<T>(
    shell: Shell,
    peer: &ReachablePeer,
    work: impl Future<Output = T>,
) -> T {
    let explaining = async {
        let start = Instant::now();
        let mut explained = None;
        let patience =
            PATIENCE_MIN.max(Duration::from_millis(peer.status.block_time_ms) * PATIENCE_BLOCKS);
        loop {
            tokio::time::sleep(INTERVAL).await;
            let Ok(status) = peer.client.status().await else { continue };
            let has_grown = status.height > peer.status.height;
            let Some(info) = status.waiting else { continue };
            let is_obstacle =
                waiting::is_halted(&info) || (!has_grown && start.elapsed() > patience);
            if is_obstacle && explained.replace(info.reason) != Some(info.reason) {
                note(shell, &format!("{} waits: {}", peer.name, waiting::describe(&info)));
            }
        }
    };
    tokio::select! {
        result = work => result,
        () = explaining => unreachable!("the explanations do not end"),
    }
}

/// Prints a line for people on standard error, in place of a progress bar that is drawn again below
/// it.
fn note(shell: Shell, text: &str) {
    if shell.json {
        return;
    }
    let mut out = std::io::stderr().lock();
    let clear = if out.is_terminal() { "\r\x1b[K" } else { "" };
    let _ = writeln!(out, "{clear}{}", escape::line(&shell.completed(text)));
}

/// The time between two questions to the node. A healthy pBFT network has confirmed the transaction
/// before the first.
const INTERVAL: Duration = Duration::from_secs(2);
/// After this many block times without a block, any reason is worth a line.
const PATIENCE_BLOCKS: u32 = 10;
/// The shortest time without a block after which any reason is worth a line.
const PATIENCE_MIN: Duration = Duration::from_secs(10);
