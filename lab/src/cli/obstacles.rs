//! Tells why a transaction is not confirmed yet, while a command waits for it.

use std::io::{IsTerminal as _, Write as _};
use std::time::{Duration, Instant};

use synod_localnet::LocalnetError;
use synod_localnet::pay::payments;
use synod_localnet::query::reach::ReachablePeer;
use synod_localnet::query::waiting;
use synod_text::escape;
use tokio::sync::watch;

use super::context::Context;
use super::signals::is_interrupted;
use crate::shell::Shell;

/// Looks for obstacles at the node at which the transaction waits. After a change of nodes, that is
/// the new one once it has accepted the transaction.
pub(super) struct Obstacles<'a> {
    context: &'a Context,
    peer: watch::Sender<ReachablePeer>,
}

impl<'a> Obstacles<'a> {
    pub(super) fn new(context: &'a Context, peer: &ReachablePeer) -> Self {
        Self { context, peer: watch::Sender::new(peer.clone()) }
    }

    /// Returns the wait's callback, which shows the confirmations and follows a change of nodes.
    pub(super) fn progress(&self) -> impl FnMut(&ReachablePeer, u64) {
        let mut show = self.context.shell.confirmations();
        move |peer, confirmations| {
            if self.peer.borrow().name != peer.name {
                self.peer.send_replace(peer.clone());
            }
            show(confirmations);
        }
    }

    /// Waits for `work`. Meanwhile, prints on standard error why the node's chain does not grow, if
    /// it has a reason. If the result is unknown, the error also names a lack of quorum.
    pub(super) async fn explain<T>(
        &self,
        work: impl Future<Output = Result<T, LocalnetError>>,
    ) -> Result<T, LocalnetError> {
        let mut result = tokio::select! {
            result = work => result,
            () = self.note_reasons() => unreachable!("the notes do not end"),
        };
        if let Err(LocalnetError::UnknownResult { reason, .. }) = &mut result
            && !is_interrupted()
            && let Some(lack) = self.lack_of_quorum(&self.peer_name()).await
        {
            *reason = format!("{reason}\n{lack}");
        }
        result
    }

    /// Returns, with the reason, once the node reaches too few validators to confirm anything.
    pub(super) async fn quorum_lost(&self) -> String {
        loop {
            tokio::time::sleep(QUORUM_CHECK_INTERVAL).await;
            let name = self.peer_name();
            // The wait may change nodes during the check.
            if let Some(lack) = self.lack_of_quorum(&name).await
                && name == self.peer_name()
            {
                return format!("it is pending at {name}\n{lack}");
            }
        }
    }

    fn peer_name(&self) -> String {
        self.peer.borrow().name.clone()
    }

    async fn note_reasons(&self) {
        let mut changes = self.peer.subscribe();
        loop {
            let peer = changes.borrow_and_update().clone();
            tokio::select! {
                _ = changes.changed() => {}
                () = self.note_reasons_of(&peer) => {}
            }
        }
    }

    async fn note_reasons_of(&self, peer: &ReachablePeer) {
        let start = Instant::now();
        let mut explained = None;
        loop {
            tokio::time::sleep(INTERVAL).await;
            let Ok(status) = peer.client.status().await else { continue };
            let has_grown = status.height > peer.status.height;
            let Some(info) = status.waiting else { continue };
            let block_time = Duration::from_millis(peer.status.block_time_ms);
            let patience = PATIENCE_MIN.max(block_time * PATIENCE_BLOCKS);
            let is_obstacle =
                waiting::is_halted(&info) || (!has_grown && start.elapsed() > patience);
            if is_obstacle && explained.replace(info.reason) != Some(info.reason) {
                let text = format!("{} waits: {}", peer.name, waiting::describe(&info));
                note(self.context.shell, &text);
            }
        }
    }

    async fn lack_of_quorum(&self, name: &str) -> Option<String> {
        let network = self.context.network().ok()?;
        // A node that hangs must not hold up the command.
        tokio::time::timeout(QUORUM_CHECK_INTERVAL, payments::lack_of_quorum(&network, name))
            .await
            .ok()?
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
/// The time between two checks for a quorum. A block that was under way when a fault began has
/// arrived before the first.
const QUORUM_CHECK_INTERVAL: Duration = Duration::from_secs(5);
