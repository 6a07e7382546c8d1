//! Reads from the nodes, the processes and the journal of attacks, and writes the feed.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use synod_localnet::attack::{AttackStep, running_attacker};
use synod_localnet::control::journal;
use synod_localnet::description::NodeId;
use synod_localnet::folder::names::attack_log_path;
use synod_localnet::network;
use synod_localnet::process::PeerState;
use synod_localnet::query::machines;
use synod_localnet::search::overlays::table_entries;
use synod_node::api::client::Client;
use synod_node::api::types::OverlaysInfo;
use synod_peer::detail::Detailed;
use synod_peer::observation::{Observation, Observed, short_id};
use tokio::time::sleep;

use super::{RealNetwork, lock, modes};
use crate::record::Note;

/// How long observations wait for earlier ones of other nodes, in milliseconds: longer while those
/// come late.
const MERGE_DELAY_MS: RangeInclusive<f64> = 200.0..=3_000.0;
/// The interval at which waiting observations are written.
const TICK: Duration = Duration::from_millis(100);
/// The interval at which processes are looked at, and a node that does not answer is asked again.
pub(super) const STATE_INTERVAL: Duration = Duration::from_millis(400);
/// The interval at which routing tables are read.
const TABLES_INTERVAL: Duration = Duration::from_secs(2);
/// In larger networks, the feed has no timers.
const TIMED_NODES_MAX: usize = 30;

/// Observations that wait to be merged.
type Inbox = Mutex<Vec<Detailed<usize>>>;

/// How far the feed has got, in milliseconds.
#[derive(Clone, Copy, Default)]
pub(super) struct Merged {
    /// The observations that have arrived are in the feed up to this time.
    pub(super) until_ms: f64,
    /// No node's observations from before this time are still on their way.
    pub(super) complete_ms: f64,
}

impl RealNetwork {
    /// Follows everything, until the future is dropped.
    pub(super) async fn follow_all(&self) {
        tokio::join!(
            self.follow_observations(),
            self.follow_states(),
            self.follow_tables(),
            self.follow_chain().boxed(),
            self.follow_statuses().boxed(),
        );
    }

    /// It works on each message of each node. The future is boxed so that it is compiled in this
    /// crate, which is optimised, and not in the one that polls it.
    #[inline(never)]
    fn follow_observations(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inbox = Inbox::default();
            lock(&self.read_ms).clear();
            let follow = |index| self.follow_peer(index, &inbox).boxed();
            let peers = self.for_each_node(&follow);
            tokio::join!(peers, self.follow_attacker(&inbox), self.merge(&inbox));
        })
    }

    async fn follow_peer(&self, index: NodeId, inbox: &Inbox) {
        while let Some(client) = self.client(index) {
            self.read_observations(self.numbering.number(index), &client, inbox).await;
            sleep(STATE_INTERVAL).await;
        }
    }

    async fn follow_attacker(&self, inbox: &Inbox) {
        let node = self.numbering.attacker;
        self.note(&Note::State { node, state: "stopped", is_shut_down: false });
        loop {
            if let Some(attacker) = running_attacker(&self.network()) {
                lock(&self.numbers).insert(attacker.peer_id, node);
                self.note(&Note::State { node, state: "running", is_shut_down: false });
                self.read_observations(node, &Client::new(&attacker.api.to_string()), inbox).await;
                self.note(&Note::State { node, state: "stopped", is_shut_down: false });
            }
            sleep(STATE_INTERVAL).await;
        }
    }

    /// Reads until the node stops or falls silent, or this reader has missed something.
    async fn read_observations(&self, node: usize, client: &Client, inbox: &Inbox) {
        // The node greets before it answers the request.
        let asked_ms = self.now_ms();
        let Ok(mut observations) = client.observations().await else { return };
        self.feed.note(asked_ms, &Note::Watch { node });
        lock(&self.chain_view).on_watch(node, asked_ms);
        let network = self.network();
        self.check_protocol(&network);
        let ahead_ms =
            self.numbering.index(node).map_or(0.0, |it| machines::clock_ahead_ms(&network, it));
        let has_timers = network.nodes().count() <= TIMED_NODES_MAX;
        while let Ok(Some(Observed { time_ms, what, .. })) = observations.next().await {
            let time_ms = self.since_origin(time_ms - ahead_ms);
            lock(&self.read_ms).insert(node, time_ms);
            let is_wanted =
                !matches!(what.observation(), Some(Observation::Timer { .. })) || has_timers;
            let what = what.rename(|peer_id| self.number_of(&peer_id)).filter(|_| is_wanted);
            lock(inbox).extend(what.map(|what| Observed { time_ms, node, what }));
        }
        lock(&self.read_ms).remove(&node);
    }

    /// Writes observations in the order of their times, and the steps of attacks.
    async fn merge(&self, inbox: &Inbox) {
        let attack_log = attack_log_path(self.network().dir());
        let read_journal = || std::fs::read_to_string(&attack_log).unwrap_or_default();
        let mut told = read_journal();
        let mut delay_ms = *MERGE_DELAY_MS.start();
        let mut until_ms = self.now_ms();
        loop {
            sleep(TICK).await;
            let oldest =
                lock(inbox).iter().map(|observed| observed.time_ms).fold(f64::INFINITY, f64::min);
            let needed = if oldest < until_ms { 1.5 * (self.now_ms() - oldest) } else { 0.0 };
            delay_ms =
                needed.max(0.99 * delay_ms).clamp(*MERGE_DELAY_MS.start(), *MERGE_DELAY_MS.end());
            until_ms = until_ms.max(self.now_ms() - delay_ms);
            let mut due: Vec<_> =
                lock(inbox).extract_if(.., |observed| observed.time_ms <= until_ms).collect();
            due.sort_by(|one, other| one.time_ms.total_cmp(&other.time_ms));
            for observed in due {
                self.write(observed);
            }
            let mut text = read_journal();
            text.truncate(text.rfind('\n').map_or(0, |end| end + 1));
            let steps = text.strip_prefix(&told).unwrap_or(&text).lines();
            steps
                .filter_map(|line| serde_json::from_str::<AttackStep>(line).ok())
                .for_each(|step| self.note_attack(step));
            told = text;
            let complete_ms = lock(&self.read_ms).values().copied().fold(until_ms, f64::min);
            self.merged.send_replace(Merged { until_ms, complete_ms });
            self.feed.note(until_ms, &Note::Clock { speed: 1.0 });
        }
    }

    /// Writes an observation, and notes what it means for the chain, transactions and a search.
    fn write(&self, observed: Detailed<usize>) {
        let Observed { time_ms, node, .. } = observed;
        match observed.what.observation() {
            Some(Observation::Block(block)) if !lock(&self.chain_view).on_block(block) => return,
            Some(Observation::Conflict { .. } | Observation::Payment { submitted: false, .. }) => {
                lock(&self.followed).on_change();
            }
            Some(Observation::Payment { id, submitted: true }) => {
                lock(&self.followed).on_submission(*id, node);
            }
            Some(Observation::Receive { from, message, .. }) => {
                if let Some((began_ms, path)) = &mut *lock(&self.path)
                    && time_ms >= *began_ms
                {
                    path.add(*from, node, message, time_ms);
                }
            }
            Some(Observation::Tip { id, height, .. }) => {
                lock(&self.chain_view).on_tip(node, time_ms, *id, *height);
                lock(&self.followed).on_change();
            }
            _ => {}
        }
        self.feed.observe(observed);
    }

    async fn follow_states(&self) {
        let mut states = BTreeMap::new();
        let mut adversaries = BTreeMap::new();
        loop {
            let network = self.network();
            for index in network.indices() {
                // A switch can make a node Byzantine, or honest again.
                let adversary = network.nodes()[index].adversary.clone();
                if adversaries.insert(index, adversary.clone()).flatten() != adversary {
                    let name = adversary.unwrap_or_else(|| "honest".to_owned());
                    self.note(&Note::Behaviour { node: self.numbering.number(index), name });
                }
                let state = match network.state(index) {
                    PeerState::Paused { .. } => "paused",
                    PeerState::Ready(_) => "running",
                    _ if states.get(&index) == Some(&"stopped") => continue,
                    _ if network::is_down(&network, index) => "stopped",
                    PeerState::Starting { .. } | PeerState::Stopped => continue,
                };
                if states.insert(index, state) != Some(state) {
                    let node = self.numbering.number(index);
                    let is_shut_down = state == "stopped" && !journal::is_open(&network);
                    self.note(&Note::State { node, state, is_shut_down });
                }
            }
            sleep(STATE_INTERVAL).await;
        }
    }

    async fn follow_tables(&self) {
        if modes(&self.network()).next().is_some() {
            self.for_each_node(&|index| self.follow_tables_of(index).boxed()).await;
        }
    }

    async fn follow_tables_of(&self, index: NodeId) {
        let mut known = None;
        while let Some(client) = self.client(index) {
            if let Ok(overlays) = client.overlays().await {
                let tables = self.tables(self.numbering.number(index), &overlays);
                let text = serde_json::to_string(&tables).ok();
                if text != known {
                    self.note(&tables);
                }
                known = text;
            }
            sleep(TABLES_INTERVAL).await;
        }
    }

    fn note_attack(&self, mut step: AttackStep) {
        // It may name a node that was just added.
        self.network();
        for node in step.attackers.iter_mut().chain([&mut step.merchant]) {
            *node = self.numbering.number(NodeId(*node));
        }
        self.note(&Note::Attack(step));
    }

    fn tables(&self, node: usize, overlays: &OverlaysInfo) -> Note {
        let mut roles: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for entry in table_entries(overlays) {
            roles.entry(entry.role).or_default().extend(self.number_of(&entry.node.peer_id));
        }
        let keys = overlays
            .chord
            .iter()
            .map(|chord| chord.keys)
            .chain(overlays.kademlia_lab.iter().map(|it| it.keys))
            .sum();
        let is_superpeer = overlays.superpeer.as_ref().is_some_and(|it| it.superpeer);
        let zones = overlays.zones.clone();
        Note::Tables { node, id: short_id(overlays.own.id), is_superpeer, keys, roles, zones }
    }
}
