//! Logs new tips, finality, connections and faults, at a rate that cannot fill the disk.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use synod_ledger::{BlockId, Height};

use super::Driver;
use crate::net::{Faults, PeerId, Shape};

/// What the driver has logged, and what it still has to log.
pub(super) struct EventLog {
    /// The node's tip.
    tip: Option<(BlockId, Height)>,
    /// The tip's height when it was last logged; `None` if the present tip is in the log.
    unlogged_since: Option<Height>,
    final_height: Height,
    /// No tip is logged before this time.
    next_tip_at: Instant,
    connections: Budget,
    reorganisations: Budget,
}

/// The minimum time between two lines about the tip.
const TIP_INTERVAL: Duration = Duration::from_secs(1);

impl EventLog {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            tip: None,
            unlogged_since: None,
            final_height: Height::GENESIS,
            next_tip_at: now,
            connections: Budget::new(now),
            reorganisations: Budget::new(now),
        }
    }

    /// How long the driver may sleep.
    pub(super) fn sleep_max(&self) -> Duration {
        match self.unlogged_since {
            Some(_) => self.next_tip_at.saturating_duration_since(Instant::now()),
            None => Duration::MAX,
        }
    }

    /// Notes a new tip, for which `depth` blocks were disconnected.
    pub(super) fn on_tip(&mut self, tip: BlockId, height: Height, depth: u64) {
        tracing::debug!(%tip, height = height.0, depth, "connected a tip");
        let old = self.tip.replace((tip, height));
        self.unlogged_since.get_or_insert(old.map_or(height, |(_, height)| height));
        if depth > 0 && self.reorganisations.take(Instant::now(), "reorganisations") {
            let replaced = old.map(|(_, Height(last))| match depth {
                1 => format!("block {last}"),
                _ => format!("blocks {} to {last}", (last + 1).saturating_sub(depth)),
            });
            let old_tip = old.map(|(id, _)| tracing::field::display(id));
            tracing::info!(replaced, height = height.0, depth, %tip, old_tip, "reorganised");
        }
    }

    /// Whether a new or lost connection is logged at the level `info`. Overlays open and close
    /// connections all the time.
    pub(super) fn takes_connection(&mut self) -> bool {
        self.connections.take(Instant::now(), "changes of connections")
    }
}

impl Driver {
    /// Logs the tip and the last final block, if they have changed and a line is due.
    pub(super) fn log_chain(&mut self) {
        let log = &mut self.event_log;
        let (Some(since), Some((tip, height))) = (log.unlogged_since, log.tip) else { return };
        let now = Instant::now();
        if now < log.next_tip_at {
            return;
        }
        log.unlogged_since = None;
        log.next_tip_at = now + TIP_INTERVAL;
        let grown_by = Some(height.0.saturating_sub(since.0)).filter(|count| *count > 1);
        let node = self.host.protocol().chain_node();
        match node.chain().last_final(node.tree(), &tip) {
            Some(last) if last.id() == tip => {
                log.final_height = height;
                tracing::info!(height = height.0, %tip, grown_by, "new final tip");
            }
            last => {
                tracing::info!(height = height.0, %tip, grown_by, "new tip");
                if let Some(last) = last.filter(|last| last.height() > log.final_height) {
                    log.final_height = last.height();
                    tracing::info!(height = last.height().0, block = %last.id(), "final");
                }
            }
        }
    }

    /// Logs the faults with which this node starts, if it has any.
    pub(super) fn log_first_faults(&self) {
        if !describe(&self.parts.info.faults, self.parts.info.mining_paused).is_empty() {
            self.log_faults();
        }
    }

    /// Logs the faults that this node now has.
    pub(super) fn log_faults(&self) {
        let faults = describe(&self.parts.info.faults, self.parts.info.mining_paused);
        if faults.is_empty() {
            tracing::info!("all faults have ended");
        } else {
            tracing::info!("faults: {}", faults.join("; "));
        }
    }
}

fn describe(faults: &Faults, is_resting: bool) -> Vec<String> {
    let mut parts = Vec::new();
    let slowed = BTreeSet::from_iter(faults.links.keys().copied());
    for (what, peers) in [
        ("cut off from", &faults.cut),
        ("all messages are lost to", &faults.lost_to),
        ("all messages are lost from", &faults.lost_from),
        ("slow or lossy links to", &slowed),
    ] {
        if !peers.is_empty() {
            parts.push(format!("{what} {}", list(peers)));
        }
    }
    for (what, is_set) in [
        ("cut off from external nodes", faults.cut_external),
        ("all links are slow or lossy", faults.default != Shape::default()),
        ("some messages are omitted", faults.omit_sent > 0.0 || faults.omit_received > 0.0),
        ("the clock is wrong", faults.clock.is_some()),
        ("Byzantine behaviour", faults.behaviour.is_some()),
        ("mining is suspended", is_resting),
    ] {
        if is_set {
            parts.push(what.to_owned());
        }
    }
    parts
}

fn list(peers: &BTreeSet<PeerId>) -> String {
    let listed = Vec::from_iter(peers.iter().take(LISTED_MAX).map(PeerId::to_string)).join(", ");
    match peers.len().saturating_sub(LISTED_MAX) {
        0 => listed,
        others => format!("{listed} and {others} more"),
    }
}

const LISTED_MAX: usize = 16;

/// Allows [`LINES_MAX`] lines of one kind in each [`WINDOW`].
struct Budget {
    window_end: Instant,
    /// The number of events in the window, logged or not.
    events: u64,
}

const LINES_MAX: u64 = 20;
const WINDOW: Duration = Duration::from_secs(10);

impl Budget {
    const fn new(now: Instant) -> Self {
        Self { window_end: now, events: 0 }
    }

    /// Whether another line may be logged. The first refusal in a window is logged instead.
    fn take(&mut self, now: Instant, what: &str) -> bool {
        if now >= self.window_end {
            *self = Self::new(now + WINDOW);
        }
        self.events += 1;
        if self.events == LINES_MAX + 1 {
            tracing::info!("further {what} are left out for up to {} s", WINDOW.as_secs());
        }
        self.events <= LINES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_allows_twenty_lines_in_each_window() {
        let start = Instant::now();
        let mut budget = Budget::new(start);
        let mut allowed = |at| (0..30).filter(|_| budget.take(at, "lines")).count();
        assert_eq!(allowed(start), 20);
        assert_eq!(allowed(start + Duration::from_millis(9_999)), 0);
        assert_eq!(allowed(start + WINDOW), 20);
    }
}
