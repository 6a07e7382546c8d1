//! The result of an attack on the rewards, and the steps that such attacks share.

use synod_consensus::engine::Makers;
use synod_peer::Behaviour;
use synod_scenario::stats::Interval;

use super::stage::{Stage, WRONG_ANSWER};
use super::{Answer, BlocksFound, Needs, Params, Request, Share, Stake, Target, TimelineEntry};

/// What an attacker has earned.
#[derive(Clone, Debug, Default)]
pub struct Rewards {
    /// The number of blocks by which the main chain has grown.
    pub blocks: u64,
    /// The number of these that pay the attacker.
    pub own_blocks: u64,
    /// The 95 per cent confidence interval of its share in the long run, if the blocks suffice.
    pub interval: Option<Interval>,
    /// The share of the power that it has had; `None` if no node has worked.
    pub share: Option<Share>,
    /// The least and the most revenue by theory with that share, if there is a formula.
    pub expected: Option<Interval>,
    /// The blocks on all branches, if the strategy counts them.
    pub found: Option<BlocksFound>,
    /// The attacker's stake before the attack, if it is a staker.
    pub stake: Option<Stake>,
    /// The height of the block that has slashed that stake at every honest node.
    pub slashed_at: Option<u64>,
    /// What else a reader should know, in a sentence.
    pub remark: String,
    /// Whether the attack ran to its end.
    pub is_complete: bool,
    /// What happened.
    pub timeline: Vec<TimelineEntry>,
}

impl Rewards {
    /// The attacker's share of the new blocks; 0 without any.
    pub fn revenue(&self) -> f64 {
        self.own_blocks as f64 / self.blocks.max(1) as f64
    }

    /// Counts the new blocks, each given by whether it pays the attacker.
    pub(super) fn of(owners: &[bool]) -> Self {
        let own_blocks = owners.iter().filter(|is_own| **is_own).count() as u64;
        Self { blocks: owners.len() as u64, own_blocks, ..Self::default() }
    }
}

/// The significance level of [`Rewards::interval`].
pub(super) const SIGNIFICANCE: f64 = 0.05;

/// The needs of an attack by a staker.
pub(super) fn needs_stake(target: &Target, _: &Params) -> Result<Needs, String> {
    if target.chain.about().makers() != Makers::Stakers {
        return Err("this attack needs proof of stake; run `synod switch pos` first".to_owned());
    }
    Ok(Needs::blocks("An attacker needs a node with a stake."))
}

impl Stage {
    pub(super) async fn turn(&self, behaviour: Behaviour) {
        self.ask(Request::Turn(behaviour)).await;
    }

    /// The name of the attacker's first node.
    pub(super) fn attacker_name(&self) -> &str {
        &self.attack.target.names[self.attackers[0]]
    }

    /// For each block of the merchant's chain above a height, whether it pays the attacker.
    pub(super) async fn owners(&self, above: u64) -> Vec<bool> {
        let Answer::Owners(owners) = self.ask(Request::ListOwners(above)).await else {
            panic!("{WRONG_ANSWER}")
        };
        owners
    }

    pub(super) async fn count_found(&self, above: u64) -> BlocksFound {
        let Answer::Found(found) = self.ask(Request::CountFound(above)).await else {
            panic!("{WRONG_ANSWER}")
        };
        found
    }

    /// What these nodes know of the attacker's stake.
    pub(super) async fn stake_at(&self, nodes: &[usize]) -> Vec<Stake> {
        let Answer::Stakes(stakes) = self.ask(Request::LookAtStake(nodes.to_vec())).await else {
            panic!("{WRONG_ANSWER}")
        };
        stakes
    }

    /// Gives the attacker's node a behaviour, and tells what it now `does`. Returns its stake.
    pub(super) async fn turn_staker(&mut self, behaviour: Behaviour, does: &str) -> Stake {
        let stake = self.stake_at(&[self.merchant]).await.pop().expect(WRONG_ANSWER);
        self.attack.asked_share = stake.share();
        self.turn(behaviour).await;
        self.run_meter().await;
        let Stake { locked, total, .. } = stake;
        let name = self.attacker_name();
        self.tell(format!("{name} {does} with {locked} of {total} staked coins")).await;
        stake
    }
}
