//! The status that `synod up` shows while it stays in the foreground.

use std::time::Duration;

use synod_ledger::{BlockId, Height};
use synod_localnet::folder::lock::NetworkLock;
use synod_localnet::network::Network;
use synod_localnet::query::status::{NetworkStatus, SafetyViolation};
use synod_localnet::query::{processes, stakes, waiting};
use synod_text::escape;

use crate::cli::context::Context;
use crate::cli::{layout, machines, status, violation};
use crate::shell::{Shell, short};

/// Shows the network's status until all nodes have stopped or one reports a safety violation. A
/// terminal gets a table that is redrawn, other outputs a line for each change.
pub(super) async fn watch_status(
    context: &Context,
    network: &mut Network,
    lock: &NetworkLock,
) -> Option<SafetyViolation> {
    let shell = context.shell;
    let mut screen = layout::Screen::new(shell, Shell::print_progress);
    let mut last = None;
    let mut was_running = true;
    loop {
        if !lock.is_in(network.dir()) {
            shell.print_text(&format!(
                "The nodes are stopping, because {} is gone.",
                escape::line(&network.dir().to_string_lossy())
            ));
            return None;
        }
        network.reap();
        network.refresh();
        let was_changing = network.is_changing();
        let now = stakes::status_with_stakes(network).await;
        // A change stops nodes and lists others before they run. None of these has failed.
        let is_changing = was_changing || network.is_changing() || network.refresh();
        if is_changing && (now.ready_count() < now.peers.len() || now.violation().is_some()) {
            was_running = true;
            tokio::time::sleep(REFRESH_INTERVAL).await;
            continue;
        }
        // `synod fault restart all` stops all nodes for a moment.
        let is_cut_off = network.hold_machines();
        let is_running = is_cut_off
            || now.peers.iter().any(|peer| peer.pid.is_some())
            || processes::awaits_restart(network);
        if !is_running && !was_running {
            shell.print_text("All nodes have stopped.");
            return None;
        }
        was_running = is_running;
        if shell.terminal && !shell.json {
            screen.draw(&format!("{}\n\nCtrl-C stops the network.", status::table(shell, &now)));
        } else if last.replace(status_key(&now)) != Some(status_key(&now)) {
            shell.progress(&now, || summary(&now));
        }
        if let Some(violation) = now.violation() {
            if !shell.json && !shell.terminal {
                shell.print(&violation::text(&violation.proof));
            }
            return Some(violation);
        }
        tokio::time::sleep(REFRESH_INTERVAL).await;
    }
}

/// The parts of a network's status whose change is worth a new line.
#[derive(PartialEq, Eq)]
struct StatusKey {
    chain_id: String,
    node_count: usize,
    ready_count: usize,
    height_max: Option<Height>,
    tip: Option<BlockId>,
    is_halted: bool,
    has_conflict: bool,
}

fn status_key(network: &NetworkStatus) -> StatusKey {
    let reports = network.peers.iter().filter_map(|peer| peer.status.as_ref()?.waiting.as_ref());
    let is_halted = reports.into_iter().any(waiting::is_halted);
    StatusKey {
        chain_id: network.chain_id.clone(),
        node_count: network.peers.len(),
        ready_count: network.ready_count(),
        height_max: network.height_max,
        tip: network.tip,
        is_halted,
        has_conflict: network.conflict.is_some(),
    }
}

fn summary(network: &NetworkStatus) -> String {
    let tip = network.tip.map_or("no common tip".to_owned(), |tip| format!("tip {}", short(tip)));
    let height = network.height_max.map_or("-".to_owned(), |height| height.to_string());
    let failed = network.machines.iter().filter(|machine| machine.error.is_some());
    let reasons = waiting::reasons(network).into_iter().chain(failed.map(machines::status_line));
    let reasons = reasons.chain(network.conflict.as_deref().map(violation::conflict_text));
    let reasons = status::era_line(network).into_iter().chain(reasons);
    let reasons: String = reasons.map(|reason| format!("; {reason}")).collect();
    format!(
        "{} of {} nodes, height {height}, {tip}, {} transactions pending{reasons}",
        network.ready_count(),
        network.peers.len(),
        network.mempool_max()
    )
}

/// The interval between updates of the status.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
