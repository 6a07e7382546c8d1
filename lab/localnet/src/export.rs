//! Turns a network's journal into the scenario that repeats it in either backend.

pub mod description;
mod makers;
mod switches;
#[cfg(test)]
mod tests;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};

use synod_dht::OverlayKind;
use synod_ledger::{Address, Amount, ChainId};
use synod_node::config::load_genesis;
use synod_scenario::Scenario;
use synod_scenario::config::{Action, Switch};
use synod_scenario::real::PEERS_MAX;
use synod_scenario::trial::START_SPREAD;
use synod_sim::model::Span;
use synod_text::escape;

use self::switches::Eras;
use self::timeline::Timeline;
use crate::control::journal::{self, Entry, EraNote, Roster, Traces, read_lines};
use crate::description::selection::{indices_in, selection};
use crate::description::{NodeId, peer_name};
use crate::error::LocalnetError;
use crate::folder::clock::now_unix_ms;
use crate::network::Network;
use crate::query::machines;

/// How long a scenario goes on after its last action.
const AFTERMATH: Span = Span::from_millis(30_000);

/// A network's fault history as a scenario.
#[derive(Clone, Debug)]
pub struct Export {
    /// The scenario.
    pub scenario: Scenario,
    /// The ways in which the scenario differs from what happened.
    pub caveats: Vec<String>,
}

/// A network's fault history, as read from the journal and the nodes' files.
struct History {
    /// When the nodes were connected.
    origin_unix_ms: Option<u64>,
    first: Roster,
    eras: Eras,
    /// The initial nodes that did not start with the others.
    never_started: Vec<NodeId>,
    /// Maps each added node to the node whose cut links it copied.
    sides: BTreeMap<NodeId, NodeId>,
    /// The events, each with its Unix time in milliseconds, in order of time.
    events: Vec<(u64, Event)>,
}

enum Event {
    Action(Action),
    /// The era at this position of [`History::eras`] begins.
    Era(usize),
    Roster(Roster),
}

impl Export {
    /// The scenario's file, which begins with the caveats as comments.
    pub fn to_toml(&self) -> String {
        let comments = self.caveats.iter().map(|it| format!("# Note: {}.\n", escape::line(it)));
        comments.chain([self.scenario.to_toml()]).collect()
    }
}

/// Exports the network as a scenario, with all faults, switches and node changes since its last
/// start, each at its original time. Under proof of stake, asks a running node for the stakes.
pub async fn run(network: &Network) -> Result<Export, LocalnetError> {
    let history = history(network)?;
    let mut locked = BTreeMap::new();
    if history.eras.states.iter().any(switches::has_stakers) {
        locked = makers::locked_stakes(network, &history.rosters()).await;
    }
    export_of(network, &history, &locked)
}

/// Like [`run`], but queries no node, so the export omits the stakes that transactions have locked.
pub fn from_files(network: &Network) -> Result<Export, LocalnetError> {
    export_of(network, &history(network)?, &BTreeMap::new())
}

fn export_of(
    network: &Network,
    history: &History,
    locked: &BTreeMap<Address, Amount>,
) -> Result<Export, LocalnetError> {
    let rosters = history.rosters();
    let eras = &history.eras.states;
    let mut export = description::of(network, &rosters, eras)?;
    let switches = switches::of(&mut export, eras)?;
    let pausing = makers::set_hash_rates(&mut export, network, &history.mining_rosters(), eras)?;
    makers::set_stakes(&mut export, &rosters, eras, locked);
    set_index_server(network, &mut export, &rosters);
    history.set_actions(&mut export, pausing, &switches);
    export.caveats.extend(membership_caveats(network, &rosters));
    export.caveats.extend_from_slice(&history.eras.caveats);
    export.caveats.extend(description::schedule_caveat(&eras[0].genesis));
    export.scenario.check().map_err(description::undescribed)?;
    Ok(export)
}

fn history(network: &Network) -> Result<History, LocalnetError> {
    let present = Roster::of(network.description());
    let mut first = None;
    let mut history = History {
        origin_unix_ms: None,
        first: present.clone(),
        eras: Eras::default(),
        never_started: Vec::new(),
        sides: BTreeMap::new(),
        events: Vec::new(),
    };
    let mut traces = BTreeMap::new();
    let mut notes = Vec::new();
    let mut chosen = Vec::new();
    for entry in read_lines(&journal::journal_file(network))? {
        match entry {
            Entry::Action { time_unix_ms, action } => {
                history.events.push((time_unix_ms, Event::Action(action)));
            }
            Entry::Chosen { chosen_era } => chosen.push(chosen_era),
            Entry::Connected { time_unix_ms, absent } => {
                history.origin_unix_ms = Some(time_unix_ms);
                history.never_started = absent;
            }
            Entry::Era { time_unix_ms, era } => notes.push((time_unix_ms, era)),
            Entry::Leaving { traces: kept } => _ = traces.insert(kept.index, kept),
            Entry::Roster { roster, .. } if first.is_none() => first = Some(roster),
            Entry::Roster { time_unix_ms, roster } => {
                history.events.push((time_unix_ms, Event::Roster(roster)));
            }
            Entry::Running { .. } => {}
            Entry::Side { index, beside } => _ = history.sides.insert(index, beside),
        }
    }
    history.first = first.unwrap_or(history.first);
    let is_running = journal::is_open(network) || network.running_count() > 0;
    // The journal lacks the current roster if a command was killed before recording it, or if a
    // configuration was edited by hand.
    if is_running && history.rosters().last() != Some(&&present) {
        history.events.push((now_unix_ms(), Event::Roster(present)));
    }
    add_eras(network, &mut history, notes, &chosen, is_running)?;
    traces
        .extend(journal::traces(network, &network.indices())?.into_iter().map(|it| (it.index, it)));
    add_traces(network, &mut history, traces.into_values().collect(), is_running);
    Ok(history)
}

/// Adds the eras that the journal records. `chosen` lists the eras that build on a terminal block
/// which the user chose.
fn add_eras(
    network: &Network,
    history: &mut History,
    mut notes: Vec<(u64, EraNote)>,
    chosen: &[ChainId],
    is_running: bool,
) -> Result<(), LocalnetError> {
    let genesis = load_genesis(&network.genesis_path())?;
    // The journal lacks the current era if a command was killed before recording it.
    if is_running && notes.last().is_some_and(|(_, note)| note.id != genesis.era_id()) {
        notes.push((now_unix_ms(), EraNote::of(network.description(), &genesis)));
    }
    let mut eras = Eras::new(&notes, network.description(), &genesis)?;
    for (position, era) in eras.states.iter().enumerate().skip(1) {
        history.events.push((eras.times[position], Event::Era(position)));
        if chosen.contains(&era.genesis.era_id()) {
            eras.caveats.push(format!(
                "era {} builds on a block that `--at` has chosen; the scenario takes the best",
                era.genesis.era_number()
            ));
        }
    }
    history.eras = eras;
    Ok(())
}

/// Adds the faults that only the nodes' files record, and sorts the events.
fn add_traces(network: &Network, history: &mut History, traces: Vec<Traces>, is_running: bool) {
    let events = &mut history.events;
    let mut signals = Vec::new();
    for Traces { index, changes, signal, has_shut_down } in traces {
        // Stopping the whole network is not a fault.
        let signal = signal.filter(|_| is_running || !has_shut_down);
        let ours = |time: u64| {
            time.saturating_add_signed(-machines::clock_ahead_ms(network, index) as i64)
        };
        for change in changes {
            let actions = journal::actions(network.nodes(), index, &change).into_iter();
            events.extend(actions.map(|it| (ours(change.time_unix_ms), Event::Action(it))));
        }
        signals.extend(signal.map(|(time, it)| (index, (ours(time), Event::Action(it)))));
    }
    events.sort_by_key(|(time_unix_ms, _)| *time_unix_ms);
    let explained = halted_by(events, &history.never_started);
    for (index, (time_unix_ms, signal)) in signals {
        // The files of a node that has never run are older than its addition, so use the later of
        // the two times.
        let adds_it = |event: &Event| matches!(event, Event::Roster(it) if it.has(index));
        let added = events.iter().find(|(_, it)| !history.first.has(index) && adds_it(it));
        let time_unix_ms = added.map_or(0, |(time, _)| *time).max(time_unix_ms);
        if !explained.contains(&index) {
            events.push((time_unix_ms, signal));
        }
    }
    events.sort_by_key(|(time_unix_ms, _)| *time_unix_ms);
}

fn set_index_server(network: &Network, export: &mut Export, rosters: &[&Roster]) {
    let has_index = network.description().overlays.search.contains(&OverlayKind::Index);
    let Some(overlays) = export.scenario.overlays.as_mut().filter(|_| has_index) else {
        return;
    };
    // If the network has several index servers, keep them, unless all have been removed.
    if overlays.servers.listed().count() > 1
        && network.description().overlays.index_server.is_none()
    {
        return;
    }
    let first = rosters[0].index_server;
    let last = rosters[rosters.len() - 1].index_server;
    overlays.servers = selection(&[last]);
    if first != last {
        let [first, last] = [first, last].map(peer_name);
        export.caveats.push(format!(
            "the index server has moved from {first} to {last}; in the scenario it is always \
                 {last}"
        ));
    }
}

fn membership_caveats(network: &Network, rosters: &[&Roster]) -> Vec<String> {
    let mut caveats = Vec::new();
    if rosters.last() != Some(&&Roster::of(network.description())) {
        caveats.push(
            "nodes were changed while the network was stopped; the scenario repeats its last \
                 run, without those changes"
                .to_owned(),
        );
    }
    let peers = network.nodes().index_end();
    let unused = NodeId::all().take(peers).filter(|index| rosters.iter().all(|it| !it.has(*index)));
    let unused = Vec::from_iter(unused.map(peer_name)).join(", ");
    if !unused.is_empty() {
        caveats.push(format!(
            "the network has run without {unused}; the scenario has them as nodes that never \
                 start, which figures about a share of all nodes still count"
        ));
    }
    if peers > PEERS_MAX {
        caveats.push(format!(
            "with the removed nodes, the scenario has {peers}; only the simulator runs more \
                 than {PEERS_MAX}"
        ));
    }
    caveats
}

impl History {
    /// All rosters in their order; at least one.
    fn rosters(&self) -> Vec<&Roster> {
        let later = self.events.iter().filter_map(|(_, event)| match event {
            Event::Action(_) | Event::Era(_) => None,
            Event::Roster(roster) => Some(roster),
        });
        [&self.first].into_iter().chain(later).collect()
    }

    /// The rosters that the network had under proof of work, in their order.
    fn mining_rosters(&self) -> Vec<&Roster> {
        let has_miners =
            |era: usize| self.eras.states[era].description.chain.consensus.has_miners();
        let mut era = 0;
        let mut roster = &self.first;
        let mut rosters = Vec::from_iter(has_miners(era).then_some(roster));
        for (_, event) in &self.events {
            match event {
                Event::Action(_) => continue,
                Event::Era(next) => era = *next,
                Event::Roster(next) => roster = next,
            }
            rosters.extend(has_miners(era).then_some(roster));
        }
        rosters
    }

    /// Sets the scenario's absent nodes, actions and stop time. `pausing` lists the miners whose
    /// hash rate is sometimes zero, and `switches` has the switch that begins each era.
    fn set_actions(&self, export: &mut Export, pausing: Vec<NodeId>, switches: &[Option<Switch>]) {
        let is_absent =
            |index: &NodeId| !self.first.has(*index) || self.never_started.contains(index);
        let absent =
            Vec::from_iter(NodeId::all().take(export.scenario.peers as usize).filter(is_absent));
        if self.origin_unix_ms.is_some() || !absent.is_empty() {
            export.scenario.absent = selection(&absent);
        }
        let first_time = self.events.first().map(|(time, _)| *time);
        let origin = self.origin_unix_ms.or(first_time).unwrap_or_default();
        let spread_ms = START_SPREAD.as_millis() as u64;
        let mut timeline = Timeline::new(export, &self.first, pausing);
        timeline.on_era(Span::ZERO, switches[0].as_ref());
        for (time_unix_ms, event) in &self.events {
            let at = Span::from_millis((time_unix_ms + spread_ms).saturating_sub(origin));
            match event {
                Event::Action(action) => timeline.on_action(action.clone().with_time(at)),
                Event::Era(position) => timeline.on_era(at, switches[*position].as_ref()),
                Event::Roster(roster) => timeline.on_roster(at, roster, &self.sides),
            }
        }
        let scenario = &mut export.scenario;
        let last = scenario.actions.last().map_or(Span::ZERO, Action::at);
        let load_from = scenario.load.as_ref().map_or(Span::ZERO, |load| load.from);
        scenario.stop.time = Span::from_nanos(last.max(load_from).nanos() + AFTERMATH.nanos());
        scenario.stop.blocks = None;
    }
}

/// Returns the nodes that are down or paused after `events`, given that the `absent` nodes were
/// down at first.
fn halted_by(events: &[(u64, Event)], absent: &[NodeId]) -> BTreeSet<NodeId> {
    let mut halted = absent.iter().copied().collect::<BTreeSet<_>>();
    let mut wiped = BTreeSet::new();
    for (_, event) in events {
        // A switch starts the nodes that have been down since a wipe.
        if matches!(event, Event::Era(_)) {
            halted.retain(|index| !wiped.contains(index));
        }
        wiped.retain(|index| halted.contains(index));
        let Event::Action(action) = event else { continue };
        match action {
            Action::Crash { .. } | Action::Pause { .. } => halted.extend(indices_in(action)),
            Action::Wipe { .. } => {
                halted.extend(indices_in(action));
                wiped.extend(indices_in(action));
            }
            Action::Heal { .. } => halted.clear(),
            Action::Resume { .. } | Action::Start { .. } => {
                indices_in(action).iter().for_each(|index| _ = halted.remove(index));
            }
            _ => {}
        }
    }
    halted
}
