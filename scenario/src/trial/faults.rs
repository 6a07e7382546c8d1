//! [`Faults`]: what is wrong with the nodes and their links, and the steps that change it.

mod forgeries;
mod schedule;
mod starts;

use std::collections::BTreeMap;
use std::time::Duration;

use synod_consensus::adversary;
use synod_machine::{PeerId, Time};
use synod_peer::{Behaviour, Command};
use synod_sim::model::ChurnEvent;
use synod_sim::{Direction, LinkShape, NetOf, UnsyncedWrites};

use self::schedule::Schedule;
use self::starts::Starts;
use super::{Alarm, Context, Trial};
use crate::config::{Action, PeerSelection};
use crate::plan::by_role::{Roles, Standing};
use crate::plan::twins::Twins;
use crate::{ChurnSchedule, ScenarioPlan};

/// The faults of a run. The simulator itself keeps the state of links and clocks.
pub(crate) struct Faults {
    starts: Starts,
    churn: Vec<(PeerId, ChurnSchedule)>,
    /// Whether a partition has begun since the last one was healed.
    is_cut: bool,
    behaviours: BTreeMap<PeerId, Behaviour>,
    roles: Roles,
    twins: Twins,
    schedule: Schedule,
}

impl Faults {
    pub(super) fn new(plan: &ScenarioPlan) -> Self {
        let sybils = plan.overlays.iter().flat_map(|overlays| overlays.sybils());
        Self {
            starts: Starts::new(plan.graph.peer_count()),
            churn: plan.churn.clone(),
            is_cut: false,
            behaviours: sybils.map(|sybil| (sybil, Behaviour::Sabotage)).collect(),
            roles: Roles::default(),
            twins: Twins::new(plan),
            schedule: Schedule::new(plan),
        }
    }

    /// The pairs of nodes that have the key of one validator.
    pub(crate) const fn twins(&self) -> &Twins {
        &self.twins
    }

    /// The current behaviour of the nodes that were Byzantine at some time.
    pub(super) const fn behaviours(&self) -> &BTreeMap<PeerId, Behaviour> {
        &self.behaviours
    }

    /// Whether a node has been turned, and not repaired since.
    pub(super) fn is_turned(&self, peer: PeerId) -> bool {
        self.behaviours.get(&peer).is_some_and(|it| *it != Behaviour::Honest)
    }

    /// Whether a node that is up sends nothing.
    pub(super) fn is_silent(&self, plan: &ScenarioPlan, peer: PeerId) -> bool {
        // A plugin has its own adversary of that name.
        self.adversary_of(plan, peer).name() == adversary::Behaviour::Silent.name()
            || self.roles.paused.contains(&peer)
            || self.behaviours.get(&peer) == Some(&Behaviour::Mute)
    }

    /// Sets the alarms of the plan's actions, and the first of each node's churn.
    pub(super) fn schedule_actions(&mut self, context: &mut Context) {
        for (number, action) in context.plan.actions.iter().enumerate() {
            context.net.alarm(Time(action.at().nanos()), Alarm::Action(number));
        }
        for index in 0..self.churn.len() {
            self.schedule_churn(context.net, index);
        }
    }

    pub(super) fn on_churn(&mut self, context: &mut Context, index: usize, change: ChurnEvent) {
        // Healing the network ends churn but does not cancel its scheduled events.
        let Some(&(peer, _)) = self.churn.get(index) else { return };
        match change {
            ChurnEvent::Down => self.stop_peer(context, peer, UnsyncedWrites::Kept),
            ChurnEvent::Up => self.start_unless_kept_down(context.net, peer),
        }
        self.schedule_churn(context.net, index);
    }

    /// Ends the churn and the schedule for good.
    pub(super) fn stop_recurring(&mut self, context: &mut Context) {
        self.churn.clear();
        self.stop_splits();
        self.stop_schedule(context);
    }

    /// Lets the twins draw no more splits.
    pub(super) const fn stop_splits(&mut self) {
        self.twins.stop();
    }

    /// Replaces the roles in an action by nodes: see [`Roles::assign`].
    pub(super) fn assign_roles(
        &mut self,
        action: &mut Action,
        plan: &ScenarioPlan,
        online: &[(PeerId, Standing)],
    ) {
        self.roles.assign(action, plan, online);
    }

    /// Remembers the Byzantine validators of an era that ends.
    pub(super) fn remember_adversaries(&mut self, plan: &ScenarioPlan) {
        for peer in plan.adversaries.keys() {
            self.behaviours.entry(*peer).or_default();
        }
    }

    /// Makes a node honest, if it has ever been Byzantine.
    pub(super) fn make_honest(&mut self, net: &mut NetOf<Trial>, peer: PeerId) {
        if self.behaviours.contains_key(&peer) {
            self.turn(net, peer, Behaviour::Honest);
        }
    }

    /// Changes a node's behaviour. The new behaviour survives restarts.
    pub(super) fn turn(&mut self, net: &mut NetOf<Trial>, peer: PeerId, behaviour: Behaviour) {
        self.behaviours.insert(peer, behaviour);
        net.command(net.now(), peer, Command::Behave(behaviour));
    }

    pub(super) fn set_link(
        &mut self,
        net: &mut NetOf<Trial>,
        ends: [PeerId; 2],
        cut: bool,
        shape: LinkShape,
    ) {
        let [one, other] = ends;
        if cut {
            net.cut_link(one, other, PARTITION_NOTICE);
            self.is_cut = true;
        } else {
            net.heal_link(one, other);
        }
        for (from, to) in [(one, other), (other, one)] {
            net.shape(from, |shapes| match shape == LinkShape::default() {
                true => _ = shapes.links.remove(&to),
                false => _ = shapes.links.insert(to, shape),
            });
        }
    }

    /// Cuts nodes off from all others. Both sides learn of it after `notice`, or never.
    pub(super) fn cut(
        &mut self,
        net: &mut NetOf<Trial>,
        peers: &[PeerId],
        direction: Direction,
        notice: Option<Duration>,
    ) {
        net.cut(peers, direction, notice);
        self.is_cut = true;
    }

    pub(super) fn partition(&mut self, net: &mut NetOf<Trial>, sides: &[PeerSelection]) {
        let sides: Vec<Vec<PeerId>> = sides.iter().map(|side| side.listed().collect()).collect();
        // If all nodes are listed, the last side is the rest.
        let has_all = sides.iter().map(Vec::len).sum::<usize>() == net.len();
        for side in &sides[..sides.len() - usize::from(has_all)] {
            self.cut(net, side, Direction::Both, PARTITION_NOTICE);
        }
    }

    /// Ends all partitions, and returns whether an action had made one.
    pub(super) fn reconnect(&mut self, net: &mut NetOf<Trial>) -> bool {
        net.heal_all();
        std::mem::take(&mut self.is_cut)
    }

    fn schedule_churn(&mut self, net: &mut NetOf<Trial>, index: usize) {
        if let Some((at, change)) = self.churn[index].1.next() {
            net.alarm(at, Alarm::Churn(index, change));
        }
    }
}

/// The time in which a node gives up a connection that has stalled: three pings.
const PARTITION_NOTICE: Option<Duration> = Some(Duration::from_secs(15));
