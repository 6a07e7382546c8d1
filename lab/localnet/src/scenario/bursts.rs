//! Reads each node's traffic once a second, to find the busiest second of a run.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use synod_load::scenario::{Clock, lock};
use synod_machine::Time;
use synod_node::api::client::Client;

use crate::scenario::metrics_page;

/// For each second of a run, the most bytes that a node has sent in it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Bursts(Arc<Mutex<BTreeMap<Time, f64>>>);

impl Bursts {
    /// The bytes of the busiest second that has begun within a window.
    pub(crate) fn busiest(&self, window: &Range<Time>) -> Option<f64> {
        let seconds = lock(&self.0);
        let within = seconds.iter().filter(|(start, _)| window.contains(start));
        within.map(|(_, bytes)| *bytes).reduce(f64::max)
    }

    /// Follows a node through its restarts, until the task is aborted.
    pub(super) async fn follow(self, client: Client, clock: Clock) {
        let mut last: Option<(Time, Time, u64)> = None;
        loop {
            let second = Time::from_secs(clock.now().0 / Time::from_secs(1).0 + 1);
            clock.sleep_until(second).await;
            // An error means that the node is down.
            let page = client.traffic_metrics().await.ok();
            let reading = page.map(|page| (second, clock.now(), metrics_page::sent(&page).bytes));
            if let Some(((start, from, before), (_, until, after))) = last.zip(reading) {
                // A late answer must not make a longer time count as one second.
                let seconds = until.since(from).as_secs_f64().max(1.0);
                let mut all = lock(&self.0);
                let most = all.entry(start).or_default();
                *most = most.max(after.saturating_sub(before) as f64 / seconds);
            }
            last = reading;
        }
    }
}
