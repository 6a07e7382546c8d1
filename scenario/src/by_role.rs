//! Actions that name the leader or its followers. Who these are is known only when the action is
//! due, so reserved ids stand for them in the plan until then.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::engine::Makers;
use synod_machine::PeerId;
use synod_sim::NetOf;

use crate::chain_experiment::FullPeers;
use crate::payer::signer;
use crate::{FaultAction, Plan, Trial};

pub(crate) const LEADER: PeerId = PeerId(u32::MAX);
/// The first of the ids that stand for followers.
pub(crate) const FOLLOWER_FIRST: PeerId = PeerId(u32::MAX - 2 * FOLLOWERS_MAX);
pub(crate) const FOLLOWERS_MAX: u32 = 1 << 20;

/// Whether an id stands for a role.
pub(crate) const fn is_role(peer: PeerId) -> bool {
    peer.0 == LEADER.0 || peer.0.wrapping_sub(FOLLOWER_FIRST.0) < FOLLOWERS_MAX
}

/// The peers that earlier actions have meant.
#[derive(Debug, Default)]
pub(crate) struct Roles {
    leaders: Vec<PeerId>,
    followers: Vec<PeerId>,
    paused: BTreeSet<PeerId>,
}

impl Roles {
    /// Replaces the roles in an action by peers. Returns whether it had any.
    pub(crate) fn resolve(
        &mut self,
        action: &mut FaultAction,
        plan: &Plan,
        net: &NetOf<Trial>,
    ) -> bool {
        let has_roles = self.replace_roles(action, plan, net);
        match action {
            FaultAction::Heal => self.paused.clear(),
            FaultAction::Pause { peers } => self.paused.extend(peers.iter()),
            FaultAction::Crash { peers, .. } | FaultAction::Resume { peers } => {
                peers.iter().for_each(|peer| _ = self.paused.remove(peer));
            }
            _ => {}
        }
        has_roles
    }

    /// A peer that is down or paused leads no more. So `start` and `resume` mean the peers that had
    /// the role in earlier actions.
    fn replace_roles(&mut self, action: &mut FaultAction, plan: &Plan, net: &NetOf<Trial>) -> bool {
        let is_repair = matches!(action, FaultAction::Resume { .. } | FaultAction::Start { .. });
        let Some(peers) = action.peers_mut().filter(|peers| peers.iter().copied().any(is_role))
        else {
            return false;
        };
        let (roles, named): (Vec<PeerId>, Vec<PeerId>) = peers.iter().partition(|it| is_role(**it));
        let has_leader = roles.contains(&LEADER);
        let follower_count = roles.len() - usize::from(has_leader);
        *peers = named;
        if is_repair {
            peers.extend(self.leaders.iter().filter(|_| has_leader));
            peers.extend(self.followers.iter().rev().take(follower_count));
        } else {
            let mut ranked = by_rank(plan, net).into_iter().filter(|it| !self.paused.contains(it));
            let leader = ranked.next().filter(|_| has_leader);
            let followers = ranked.rev().filter(|peer| !peers.contains(peer));
            let followers: Vec<PeerId> = followers.take(follower_count).collect();
            peers.extend(leader.iter().chain(&followers));
            self.leaders.extend(leader);
            self.followers.extend(followers);
        }
        peers.sort_unstable();
        peers.dedup();
        true
    }
}

/// The online peers that may make blocks, the leader first. That is the validator that most
/// validators name, or else the peer with the most hash power or stake.
fn by_rank(plan: &Plan, net: &NetOf<Trial>) -> Vec<PeerId> {
    let online = || net.peers().filter_map(|peer| Some((peer, net.full_peer(peer)?.replica())));
    let mut weights: BTreeMap<PeerId, u64> = match plan.chain.about().makers() {
        Makers::Miners => online().map(|(peer, _)| (peer, plan.power[peer.0 as usize])).collect(),
        Makers::Stakers => online()
            .map(|(peer, replica)| (peer, replica.state().stake_of(&signer(peer).address()).0))
            .collect(),
        _ => {
            let count = plan.chain.genesis().engine.validators().len();
            let validators = || online().filter(|(peer, _)| (peer.0 as usize) < count);
            let mut votes: BTreeMap<PeerId, u64> = validators().map(|(it, _)| (it, 1)).collect();
            for leader in validators().filter_map(|(_, replica)| replica.engine_state().leader) {
                votes.entry(PeerId(leader.0.into())).and_modify(|votes| *votes += 1);
            }
            votes
        }
    };
    weights.retain(|_, weight| *weight > 0);
    let mut peers: Vec<PeerId> = weights.keys().copied().collect();
    peers.sort_by_key(|peer| Reverse(weights[peer]));
    peers
}
