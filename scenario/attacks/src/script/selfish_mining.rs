//! Selfish mining (Eyal and Sirer 2014, Algorithm 1): the attacker's node withholds its blocks, and
//! publishes them when this wastes the most work of the other miners. Its share of the rewards can
//! then exceed its share of the hash rate. The algorithm itself is a [`Behaviour`] of the node.

use std::time::Duration;

use synod_consensus::engine::Makers;
use synod_peer::Behaviour;
use synod_scenario::stats::{self, Counts, Interval};
use synod_scenario::theory::selfish_revenue;

use super::rewards::SIGNIFICANCE;
use super::stage::{Stage, has_one_tip};
use super::{
    Family, Needs, NodeState, Params, Request, Rewards, Script, Strategy, Target, Timeout,
};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "eyal-sirer",
    about: "Algorithm 1 of Eyal and Sirer 2014",
    family: Family::SelfishMining,
    confirmations: None,
    models: &[Model::SELFISH_MINING],
    script: Script::Rewards { needs, steps: |stage| Box::pin(steps(stage)) },
};

pub(super) static OPTIMAL: Strategy = Strategy {
    name: "optimal",
    about: "The best policy of the decision process of Sapirshtein, Sompolinsky and Zohar 2016; \
            with --sim",
    family: Family::SelfishMining,
    confirmations: None,
    models: &[Model::OPTIMAL_SELFISH_MINING],
    script: Script::None {
        reason: "`--strategy optimal` needs `--sim`, because its policy depends on `--gamma`, \
                 which no real network lets you set",
    },
};

fn needs(target: &Target, _: &Params) -> Result<Needs, String> {
    if target.chain.about().makers() != Makers::Miners {
        let message = "selfish mining needs a proof-of-work chain; run `synod switch pow` first";
        return Err(message.to_owned());
    }
    Ok(Needs::blocks("A pool needs a third of the hash rate, or less if it wins ties."))
}

async fn steps(stage: &mut Stage) -> Result<Rewards, Timeout> {
    let first_height = join(stage).await?;
    stage.run_meter().await;
    let text =
        format!("the attacker's node has joined at height {first_height} and withholds its blocks");
    stage.tell(text).await;
    let end = grow(stage, first_height).await;

    stage.pause_mining(true).await;
    stage.ask(Request::Settle).await;
    let last_height = stage.look_at_attacker().await.height;
    let found = stage.count_found(first_height).await;
    stage.tell(format!("height {last_height}: {}", end.text())).await;
    let mut must_agree = stage.watched.clone();
    if matches!(end, End::Grown | End::TimedOut) {
        stage.turn(Behaviour::Honest).await;
        must_agree.extend(&stage.attackers);
    }
    stage.wait_for_common_tip(&must_agree).await?;
    stage.tell("all nodes have the same tip").await;

    let mut owners = stage.owners(first_height).await;
    owners.truncate(last_height.saturating_sub(first_height) as usize);
    let alpha = stage.share().map(|share| share.measured);
    let expected = alpha.map(|alpha| {
        let [low, high] =
            [0.0, 1.0].map(|gamma| if alpha < 0.5 { selfish_revenue(alpha, gamma) } else { 1.0 });
        Interval { low, high }
    });
    let remark = expected.map(|it| format!("Theory expects {:.3} to {:.3}.", it.low, it.high));
    Ok(Rewards {
        interval: alpha.and_then(|alpha| interval(&owners, alpha)),
        expected,
        found: Some(found),
        remark: remark.unwrap_or_default(),
        is_complete: matches!(end, End::Grown | End::Renewed),
        ..Rewards::of(&owners)
    })
}

/// Makes the attacker's node selfish, and returns its height once it has caught up.
async fn join(stage: &Stage) -> Result<u64, Timeout> {
    stage.turn(Behaviour::Selfish).await;
    stage.ask(Request::Connect).await;
    let nodes = [stage.attackers[0], stage.merchant];
    let has_caught_up = |states: &[NodeState]| states[0].height >= states[1].height;
    Ok(stage.wait_for("the attacker's node to catch up", &nodes, has_caught_up).await?[0].height)
}

/// Why the pool stops.
#[derive(Clone, Copy)]
enum End {
    CalledOff,
    /// The chain has grown, but the pool may still withhold blocks.
    Grown,
    /// The chain has grown, and all nodes have the pool's tip.
    Renewed,
    TimedOut,
}

impl End {
    const fn text(self) -> &'static str {
        match self {
            Self::CalledOff => "the attack is stopped",
            Self::Grown => "the attack ends, and the withheld blocks are published",
            Self::Renewed => "all nodes have the attacker's tip, and the attack ends",
            Self::TimedOut => "the time limit is reached, and the withheld blocks are published",
        }
    }
}

/// Waits until the best chain has grown, and then until the pool withholds no blocks, which is a
/// renewal point of the process. A pool with half of the hash rate may never reach one, so it ends
/// at once.
async fn grow(stage: &mut Stage, first_height: u64) -> End {
    let Params { blocks, duration, .. } = stage.attack.params;
    let started_at = stage.now();
    let mut counted_at = started_at;
    let mut told = 0;
    while !stage.is_called_off() {
        let growth = stage.look_at_attacker().await.height.saturating_sub(first_height);
        stage.ask(Request::Progress(growth.min(blocks))).await;
        if stage.now() - counted_at > COUNT_INTERVAL {
            stage.count_found(first_height).await;
            counted_at = stage.now();
        }
        let quarters = (4 * growth / blocks.max(1)).min(4);
        if quarters > told {
            told = quarters;
            stage.tell(format!("the best chain has grown by {growth} blocks")).await;
        }
        let is_grown = growth >= blocks;
        if is_grown && stage.share().is_some_and(|share| share.measured >= 0.5) {
            return End::Grown;
        }
        if is_grown && pause_at_renewal(stage).await {
            return End::Renewed;
        }
        if stage.now() - started_at > duration {
            return if is_grown { End::Grown } else { End::TimedOut };
        }
        stage.sleep(LOOK_INTERVAL).await;
    }
    End::CalledOff
}

const COUNT_INTERVAL: Duration = Duration::from_secs(1);
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// Pauses the pool if all nodes have its tip, and returns whether it has.
async fn pause_at_renewal(stage: &Stage) -> bool {
    let nodes = [&stage.attackers[..], &stage.watched].concat();
    if !has_one_tip(&stage.look_at(&nodes).await) {
        return false;
    }
    // The pool may have found and withheld a block meanwhile.
    stage.pause_mining(true).await;
    let is_renewed = has_one_tip(&stage.look_at(&nodes).await);
    if !is_renewed {
        stage.pause_mining(false).await;
    }
    is_renewed
}

/// The confidence interval of the revenue by batch means (Law 2015, "Simulation modeling and
/// analysis", section 9.5.3). Neighbouring blocks are often found by the same miner, so they are
/// correlated. The means of long batches hardly are.
///
/// The attacker's lead is a random walk that returns to zero within about 1/(1 - 2α)² blocks. With
/// batches twice as long, the interval contains the value of equation 8 in about 94 of 100 runs.
/// With half of the hash power or more, the lead may never return to zero, and there is no
/// interval.
fn interval(ownership: &[bool], alpha: f64) -> Option<Interval> {
    if alpha >= 0.5 {
        return None;
    }
    let batch_len_min = (2.0 / (1.0 - 2.0 * alpha).powi(2)).round();
    let batch_count = BATCHES_MAX.min((ownership.len() as f64 / batch_len_min) as usize);
    if batch_count < BATCHES_MIN {
        return None;
    }
    let batch_len = ownership.len() / batch_count;
    let count = |blocks: &[bool]| {
        Counts::new(blocks.iter().filter(|is_own| **is_own).count() as u64, batch_len as u64)
    };
    let batches: Vec<_> = ownership.chunks_exact(batch_len).take(batch_count).map(count).collect();
    Some(stats::share(&batches, SIGNIFICANCE))
}

/// The maximum number of batches; Law recommends at most a few tens.
const BATCHES_MAX: usize = 20;
/// The minimum number of batches.
const BATCHES_MIN: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interval_is_computed_from_batch_means_if_there_are_enough_blocks() {
        assert_eq!(interval(&[true; 79], 0.25), None);
        assert_eq!(
            interval(&[true; 10_000], 0.5),
            None,
            "there must be no interval with half of the hash power"
        );
        let ten = interval(&[true; 80], 0.25).expect("80 blocks are ten batches of eight");
        assert_eq!(ten, stats::probability(80, 80, SIGNIFICANCE));
        assert_eq!(
            (interval(&[true; 499], 0.4), interval(&[true; 500], 0.4).is_some()),
            (None, true)
        );
        let same = interval(&[true, false].repeat(100), 0.25)
            .expect("there are enough blocks for ten batches");
        assert_eq!(
            same,
            stats::probability(100, 200, SIGNIFICANCE),
            "batches with equal means must give the interval of their counts"
        );
        // Ten batches of the attacker's blocks alone and ten without any: a mean of 0.5 and a
        // deviation of 0.513, so that half of the interval is 2.093 times 0.1147 (Student's t
        // distribution, 19 degrees of freedom).
        let alternating =
            interval(&[[true; 100], [false; 100]].concat(), 0.25).expect("there are enough blocks");
        assert!(
            (alternating.low - 0.2599).abs() < 1e-3 && (alternating.high - 0.7401).abs() < 1e-3,
            "{alternating:?}"
        );
        let left_over = interval(&[[true; 160].as_slice(), &[false; 7]].concat(), 0.25)
            .expect("167 blocks are enough");
        assert_eq!(
            left_over,
            stats::probability(160, 160, SIGNIFICANCE),
            "an incomplete last batch must be ignored"
        );
    }
}
