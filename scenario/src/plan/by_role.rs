//! Actions that name the leader or its followers. Who these are is known only when the action is
//! due, so reserved ids stand for them in the plan until then.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_machine::PeerId;

use crate::ScenarioPlan;
use crate::config::{Action, PeerSelection};
use crate::terms::roles::{LEADER, is_role};

/// The nodes that earlier actions have meant.
#[derive(Debug, Default)]
pub struct Roles {
    leaders: Vec<PeerId>,
    followers: Vec<PeerId>,
    pub(crate) paused: BTreeSet<PeerId>,
}

/// What decides the rank of a full node that is online.
#[derive(Clone, Copy, Debug, Default)]
pub struct Standing {
    /// Its stake.
    pub stake: Amount,
    /// The validator that it takes for the leader.
    pub leader: Option<PeerId>,
}

impl Roles {
    /// Whether a drawn action names a role.
    pub fn are_in(action: &Action) -> bool {
        action.selections().iter().flat_map(PeerSelection::listed).any(is_role)
    }

    /// Replaces the roles in a drawn action by nodes. It must see all actions, in order. `online`
    /// has the full nodes that are up or start with the run, and is only read if the action names a
    /// role.
    pub fn assign(
        &mut self,
        action: &mut Action,
        plan: &ScenarioPlan,
        online: &[(PeerId, Standing)],
    ) {
        if Self::are_in(action) {
            let is_repair = matches!(
                action,
                Action::Repair { .. } | Action::Resume { .. } | Action::Start { .. }
            );
            let ranked = by_rank(plan, online);
            // A role may mean a node that is also listed, on the same side or another.
            let mut named = BTreeSet::new();
            for selection in action.selections_mut() {
                let peers = self.replace_roles(selection, is_repair, &ranked).into_iter();
                *selection = PeerSelection::of(peers.filter(|peer| named.insert(*peer)));
            }
        }
        match action {
            Action::Heal { .. } => self.paused.clear(),
            Action::Pause { peers, .. } => self.paused.extend(peers.listed()),
            Action::Crash { peers, .. } | Action::Resume { peers, .. } => {
                peers.listed().for_each(|peer| _ = self.paused.remove(&peer));
            }
            _ => {}
        }
    }

    /// A node that is down or paused leads no more. So a repair means the nodes that had the role
    /// in earlier actions.
    fn replace_roles(
        &mut self,
        selection: &PeerSelection,
        is_repair: bool,
        ranked: &[PeerId],
    ) -> Vec<PeerId> {
        let (roles, mut peers): (Vec<_>, Vec<_>) = selection.listed().partition(|it| is_role(*it));
        let has_leader = roles.contains(&LEADER);
        let follower_count = roles.len() - usize::from(has_leader);
        if is_repair {
            peers.extend(self.leaders.iter().filter(|_| has_leader));
            peers.extend(self.followers.iter().rev().take(follower_count));
        } else {
            let mut ranked = ranked.iter().copied().filter(|it| !self.paused.contains(it));
            let leader = ranked.next().filter(|_| has_leader);
            let followers = ranked.rev().filter(|peer| !peers.contains(peer));
            let followers: Vec<PeerId> = followers.take(follower_count).collect();
            peers.extend(leader.iter().chain(&followers));
            self.leaders.extend(leader);
            self.followers.extend(followers);
        }
        peers
    }
}

/// The online nodes that may make blocks, the leader first. That is the validator that most
/// validators name, or else the node with the most hash power or stake.
fn by_rank(plan: &ScenarioPlan, online: &[(PeerId, Standing)]) -> Vec<PeerId> {
    let online = || online.iter().copied();
    let mut weights: BTreeMap<PeerId, u64> = match plan.chain.about().makers() {
        Makers::Miners => online().map(|(peer, _)| (peer, plan.power[peer.0 as usize])).collect(),
        Makers::Stakers => online().map(|(peer, standing)| (peer, standing.stake.0)).collect(),
        _ => {
            let validators = || online().filter(|(peer, _)| plan.validators().contains(*peer));
            let mut votes: BTreeMap<PeerId, u64> = validators().map(|(it, _)| (it, 1)).collect();
            for leader in validators().filter_map(|(_, standing)| standing.leader) {
                votes.entry(leader).and_modify(|votes| *votes += 1);
            }
            votes
        }
    };
    weights.retain(|_, weight| *weight > 0);
    let mut peers: Vec<PeerId> = weights.keys().copied().collect();
    peers.sort_by_key(|peer| Reverse(weights[peer]));
    peers
}
