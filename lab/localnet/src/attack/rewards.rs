//! Attacks on the block rewards of a running network: an additional mining pool, or one of the
//! network's stakers, breaks the protocol to be paid for more blocks.

mod report;

use std::path::Path;
use std::time::Duration;

use synod_attacks::script::{Attack, Params, Strategy};
use synod_consensus::engine::Makers;
use synod_ledger::Amount;

pub use self::report::{PoolFigures, RewardsReport, StakerFigures};
use crate::attack::attacked_network::AttackedNetwork;
use crate::attack::attacker::Attacker;
use crate::attack::attacker_node::AttackerNode;
use crate::attack::far_side::FarSide;
use crate::attack::host::{AttackProgress, Host};
use crate::error::LocalnetError;

/// How an attack on the rewards is run on real nodes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RewardsOptions {
    /// Under proof of stake, the name of the attacker's node. The default is the first node with a
    /// stake, other than the node that observes the attack.
    pub minter: Option<String>,
    /// Under proof of work, the pool's share of the total hash rate, which includes the pool's own.
    pub share: f64,
    /// The assumed energy of a hash, in joules.
    pub joules_per_hash: f64,
    /// The number of new blocks after which selfish mining ends.
    pub blocks: u64,
    /// How long the attack lasts at most.
    pub duration: Duration,
}

/// The maximum time until the attacker's node has caught up, and until all nodes agree again.
const SYNC_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs a strategy until it ends or `stop` completes. Afterwards all nodes are honest again, even
/// if the attack failed.
pub async fn attack_rewards(
    mut network: AttackedNetwork,
    program: &Path,
    strategy: &'static Strategy,
    options: &RewardsOptions,
    stop: impl Future<Output = ()>,
    on_progress: &mut dyn FnMut(AttackProgress<'_>),
) -> Result<RewardsReport, LocalnetError> {
    let target = network.target()?;
    let has_stakers = target.chain.about().makers() == Makers::Stakers;
    let mut params = Params::of(&target.chain);
    params.share = options.share;
    params.blocks = options.blocks;
    params.duration = options.duration;
    params.limit = SYNC_TIMEOUT;
    let attack = Attack::new(strategy, target, params).map_err(invalid)?;
    network.check_makes_blocks(!has_stakers)?;

    let _lock = network.lock()?;
    let _restarts = has_stakers.then(|| network.lock_against_up()).transpose()?;
    let mut attacker = if has_stakers {
        take_over(&mut network, options.minter.as_deref()).await?
    } else {
        pool(&network, program, options.share)?
    };
    let mut far_side = FarSide::default();
    let host = Host::new(&mut network, &attack, Some(&mut attacker), &mut far_side, None);
    let played = host.rewards(stop, on_progress).await;
    let peers = attacker.peers();
    drop(attacker);
    let restored = network.restore(&peers).await;
    let played = played?;
    restored?;
    RewardsReport::new(&network, &attack, peers.first().copied(), options, played).await
}

async fn take_over(
    network: &mut AttackedNetwork,
    minter: Option<&str>,
) -> Result<Attacker, LocalnetError> {
    let number = match minter {
        Some(name) => network.find(name, "the minter")?,
        None => first_staker(network).await?,
    };
    let name = network.name(number);
    if number == network.merchant_peer {
        let message = format!("{name} is the node that observes the attack; choose another --peer");
        return Err(invalid(message));
    }
    if network.stake(number).await?.is_none_or(|stake| stake.locked == Amount::ZERO) {
        return Err(invalid(format!("{name} has no stake; choose another --minter")));
    }
    network.exclude(&[number]);
    Ok(Attacker::with_stakes(network, &[number]))
}

/// The first node with a stake, other than the one that observes the attack.
async fn first_staker(network: &AttackedNetwork) -> Result<usize, LocalnetError> {
    for &number in network.full_peers.iter().filter(|it| **it != network.merchant_peer) {
        if network.stake(number).await?.is_some_and(|stake| stake.locked > Amount::ZERO) {
            return Ok(number);
        }
    }
    let observer = network.name(network.merchant_peer);
    Err(invalid(format!(
        "no node besides {observer}, which observes the attack, has a stake; choose another --peer"
    )))
}

fn pool(network: &AttackedNetwork, program: &Path, share: f64) -> Result<Attacker, LocalnetError> {
    network.check_miners()?;
    network.check_honest()?;
    Ok(Attacker::with_work(network, AttackerNode::new(network, program, share)))
}

const fn invalid(message: String) -> LocalnetError {
    LocalnetError::InvalidRequest { message }
}
