//! Success probabilities of attacks in closed form.
//!
//! **Double spends.** The honest miners find the next block with the probability p, the attacker
//! with q = 1 − p, its *share* of the hash power. While the honest miners find the z blocks that
//! confirm the merchant's payment, the attacker finds m blocks. By Rosenfeld 2014, section 4, m has
//! the negative binomial distribution C(m + z − 1, m)·p^z·q^m. Nakamoto 2008, section 11, assumes
//! that the z blocks arrive at their expected times, so m has a Poisson distribution with the mean
//! z·q/p. After that, the race is a gambler's ruin problem. Rosenfeld requires that the attacker's
//! branch becomes longer, but lets the attacker mine one block in advance; Nakamoto requires only a
//! tie. Both conditions are equivalent.
//!
//! **The simulated race** ([`DuelParams`]). A replica reorganises only to a branch with
//! strictly more work, and all blocks have the same work, so the attacker's branch must be one
//! block longer. The attacker has mined `in_hand` blocks when the payment is made. After delivery,
//! it gives up when its branch is `behind_max` blocks behind. Let d be the attacker's deficit in
//! blocks. The race after delivery is a random walk that starts at d = z − in_hand − m, decreases
//! by one with the probability q and increases by one with the probability p. The attacker wins at
//! d = −1 or below and loses at `behind_max` or above. The probability of winning satisfies
//! W(d) = q·W(d − 1) + p·W(d + 1), which has the solutions 1 and (q/p)^d. With W(−1) = 1 and
//! W(B) = 0, where B is `behind_max`, this gives
//!
//! > W(d) = (r^(d + 1) − r^(B + 1)) / (1 − r^(B + 1)), with r = q/p,
//!
//! and 1 − (d + 1)/(B + 1) where r = 1.
//!
//! If the attacker never gives up, W(d) is r^(d + 1), or 1 for q ≥ p. With one block mined in
//! advance, d + 1 = z − m, which gives the formulas of both papers.
//!
//! **Delay.** Many small honest miners and the merchant receive honest blocks D block times after
//! they are found. While a block is in transit, no honest block can extend it, and competing honest
//! blocks become stale. The honest chain therefore grows by one block per D + 1/p block times on
//! average, the lower bound on the growth of any network by Sompolinsky and Zohar 2015, "Secure
//! high-rate transaction processing in Bitcoin". While a block is in transit, the attacker finds a
//! number of blocks with a Poisson distribution of mean q·D. Let V(d) be the probability of winning
//! while no block is in transit: V(d) = q·V(d − 1) + p·W(d + 1). Here, W(d) is the probability at
//! the moment when an honest block has been found: 0 for d ≥ B, and otherwise the mean of V(d − a),
//! where a is the number of blocks that the attacker finds while the honest block is in transit.
//!
//! **Eclipse.** The attacker and the honest miners that are isolated with the merchant have the
//! share s of the hash power. They extend the merchant's branch at the rate s, and the other miners
//! extend theirs at the rate 1 − s; both are independent Poisson processes. After T block times,
//! the merchant has delivered if its side found n ≥ z blocks. The attacker stops mining after
//! delivery. Each of the n − z later blocks would have been the attacker's with the probability
//! q/s, and is then missing. The number j of the later blocks that remain has a binomial
//! distribution. The attack succeeds if the other miners have more than z + j blocks. If no miners
//! are isolated with the merchant, j is
//! 0. Delivery and the length of the other miners' branch are then independent, so the probability
//!    of success is the product of two Poisson tail probabilities.
//!
//! **Vector76.** The attacker must find at least z blocks while the honest miners find z; the
//! number of its blocks is distributed as in a race. The last of the honest blocks, and the block
//! after it, must not be found by the merchant's node.
//!
//! **Selfish mining.** Eyal and Sirer 2014, "Majority is not enough: Bitcoin mining is vulnerable",
//! section 4.

mod break_even;
mod pre_mining;

use serde::Serialize;
use statrs::function::gamma::gamma_lr;

pub use self::break_even::{best_give_up, break_even, safe_confirmations};
pub use self::pre_mining::{confirmations_against_pre_mining, pre_mining, time_to_lead};

/// The parameters of a duel: a race between the merchant's branch and the attacker's secret one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DuelParams {
    /// The hash power of the honest side, in any unit.
    pub honest: u64,
    /// The hash power of the attacker, in the same unit.
    pub attacker: u64,
    /// The number of confirmations after which the merchant delivers; 1 is the block with the
    /// payment. At least 1.
    pub confirmations: u64,
    /// The length of the attacker's private branch when the merchant is paid, in blocks.
    pub in_hand: u64,
    /// How honest blocks are timed until the payment has its confirmations.
    pub wait: Wait,
    /// After delivery, the attacker gives up when its branch is this many blocks behind.
    pub behind_max: u64,
}

/// How honest blocks are timed until the merchant's payment has its confirmations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Wait {
    /// At exactly their expected times, as Nakamoto 2008 assumes.
    Held,
    /// At random times, like the attacker's blocks, as Rosenfeld 2014 assumes.
    Raced,
}

/// Returns the probability that an attacker with this share of the hash power, which never gives
/// up, reverses a payment with this number of confirmations (Nakamoto 2008, section 11).
pub fn nakamoto(share: f64, confirmations: u64) -> f64 {
    Attack { share, confirmations, in_hand: 1, wait: Wait::Held, behind_max: None }.success()
}

/// Returns the same probability as [`nakamoto`] by the formula of Rosenfeld 2014, section 4,
/// equation 1.
pub fn rosenfeld(share: f64, confirmations: u64) -> f64 {
    Attack { share, confirmations, in_hand: 1, wait: Wait::Raced, behind_max: None }.success()
}

/// Returns the probability that a duel ends with the payment reversed. With one block mined in
/// advance and a large `behind_max`, this is close to Rosenfeld's value or, for [`Wait::Held`],
/// Nakamoto's.
pub fn success(params: &DuelParams) -> f64 {
    Attack::new(params, Some(params.behind_max)).success()
}

/// Returns the same probability as [`success`] for an attacker that never gives up. With one block
/// mined in advance, this is Rosenfeld's value or, for [`Wait::Held`], Nakamoto's.
#[cfg(test)]
fn success_without_end(params: &DuelParams) -> f64 {
    Attack::new(params, None).success()
}

/// Returns the same probability as [`success`] if honest miners and the merchant receive honest
/// blocks after `delay`, in block times of the total hash power. Blocks arrive at random times;
/// [`DuelParams::wait`] is ignored.
pub fn success_with_delay(params: &DuelParams, delay: f64) -> f64 {
    let attack = Attack::new(&DuelParams { wait: Wait::Raced, ..*params }, Some(params.behind_max));
    let Some(behind) = params.confirmations.checked_sub(params.in_hand) else { return 1.0 };
    // The distributions of the number of blocks that the attacker finds before delivery, while no
    // honest block is in transit and while one is.
    let between = attack.chances(behind);
    let in_transit = poisson(attack.share * delay * params.confirmations as f64, behind);
    let win_chances = WinChances::solve(attack.share, delay, params.behind_max);
    let lost = (0..=behind as usize).map(|found| {
        let chance: f64 = (0..=found).map(|first| between[first] * in_transit[found - first]).sum();
        chance * (1.0 - win_chances.at(behind as i64 - found as i64))
    });
    (1.0 - lost.sum::<f64>()).max(0.0)
}

/// Returns W(d) of the module documentation: the probability that an attacker with this share of
/// the hash power, whose branch is `behind` blocks behind (negative if it is ahead), ever gets one
/// block ahead. The attacker gives up when its branch is `behind_max` blocks behind; with `None`,
/// it never gives up.
pub fn catch_up(share: f64, behind: i64, behind_max: Option<u64>) -> f64 {
    if behind < 0 {
        return 1.0;
    }
    let missing = (behind + 1) as f64;
    let log_r = libm::log(share / (1.0 - share));
    let Some(behind_max) = behind_max else { return libm::exp(missing * log_r).min(1.0) };
    if behind as u64 >= behind_max {
        return 0.0;
    }
    // For r close to 1, both powers are close to 1. `exp_m1` avoids the loss of precision in their
    // difference.
    let barrier = behind_max as f64 + 1.0;
    if log_r == 0.0 {
        1.0 - missing / barrier
    } else if log_r < 0.0 {
        libm::exp(missing * log_r) * libm::expm1((barrier - missing) * log_r)
            / libm::expm1(barrier * log_r)
    } else {
        libm::expm1((missing - barrier) * log_r) / libm::expm1(-barrier * log_r)
    }
}

/// Returns the smallest number of confirmations with which an attacker that never gives up reverses
/// a payment with at most the probability `risk`: the number that a merchant should wait for.
/// `wait` selects the formula: [`Wait::Raced`], the realistic one, is Rosenfeld's and
/// [`Wait::Held`] is Nakamoto's. Returns `None` if more than [`CONFIRMATIONS_MAX`] would be needed,
/// if the attacker has half of the hash power or more, or if `risk` is 0.
pub fn confirmations(wait: Wait, share: f64, risk: f64) -> Option<u64> {
    fewest_confirmations(share, risk, |confirmations| {
        Attack { share, confirmations, in_hand: 1, wait, behind_max: None }.success()
    })
}

/// Returns the share that an attacker counts as in a network that loses the share `stale_rate` of
/// its blocks to forks. The attacker's secret branch loses none.
///
/// The honest miners fork as if their blocks had the delay D = s/(1 − s), in block times. Their
/// chain then grows by one block per D + 1/p block times (Sompolinsky and Zohar 2015), and the
/// attacker's by one per 1/q. The honest blocks come more regularly than the formulas of a race
/// assume, so those err on the safe side with this share.
pub fn share_with_forks(share: f64, stale_rate: f64) -> f64 {
    let attacker = share * (1.0 - share * stale_rate);
    attacker / (attacker + (1.0 - share) * (1.0 - stale_rate))
}

/// Returns [`share_with_forks`] for honest blocks that take `delay` block times to arrive.
pub fn share_with_delay(share: f64, delay: f64) -> f64 {
    share_with_forks(share, delay / (1.0 + delay))
}

/// The fewest confirmations with which an attacker's `success` is at most `risk`.
fn fewest_confirmations(share: f64, risk: f64, success: impl Fn(u64) -> f64) -> Option<u64> {
    if risk >= 1.0 {
        return Some(0);
    }
    if share >= 0.5 || risk <= 0.0 {
        return None;
    }
    fewest(|confirmations| success(confirmations) <= risk)
}

/// The fewest confirmations that are enough, up to [`CONFIRMATIONS_MAX`].
fn fewest(is_enough: impl Fn(u64) -> bool) -> Option<u64> {
    let powers_of_two =
        (0..).map(|power| 1_u64 << power).take_while(|number| *number < CONFIRMATIONS_MAX);
    let upper_bound = powers_of_two.chain([CONFIRMATIONS_MAX]).find(|number| is_enough(*number))?;
    // Each confirmation adds to the safety, so a binary search finds the smallest number.
    let mut low = 0;
    let mut high = upper_bound;
    while low < high {
        let middle = low.midpoint(high);
        if is_enough(middle) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    Some(low)
}

/// The maximum number of confirmations considered. With ten-minute blocks, these take about two
/// years.
pub const CONFIRMATIONS_MAX: u64 = 100_000;

/// Returns the probability that an attacker with this share of the total hash power reverses a
/// payment with this number of confirmations at the end of an eclipse. `merchant` is the share of
/// the total hash power that is isolated with the merchant; `span` is the duration of the eclipse
/// in block times.
pub fn eclipse(share: f64, merchant: f64, confirmations: u64, span: f64) -> f64 {
    // The mean numbers of blocks on the two sides. Rounding may make the remaining share slightly
    // negative.
    let merchant_mean = (share + merchant) * span;
    let others_mean = (1.0 - share - merchant).max(0.0) * span;
    // More blocks than this, at least twelve standard deviations above the mean, have a negligible
    // probability.
    let upto = (merchant_mean + 12.0 * merchant_mean.sqrt() + 30.0).ceil() as u64;
    let upto = upto.max(confirmations);
    let merchant_side = poisson(merchant_mean, upto);
    // The probability that the other miners have more than `length` blocks.
    let outweighed: Vec<f64> =
        (confirmations..=upto).map(|length| poisson_above(others_mean, length)).collect();
    let honest_share = if share + merchant > 0.0 { merchant / (share + merchant) } else { 0.0 };
    // The distribution of j in the module documentation.
    let mut later = vec![1.0];
    let mut sum = 0.0;
    for chance in merchant_side.iter().skip(confirmations as usize) {
        let wins: f64 =
            later.iter().zip(&outweighed).map(|(later, outweighed)| later * outweighed).sum();
        sum += chance * wins;
        later = add_trial(&later, honest_share);
    }
    sum.min(1.0)
}

/// Extends a binomial distribution by one trial, which succeeds with the probability `chance`.
fn add_trial(distribution: &[f64], chance: f64) -> Vec<f64> {
    let at = |index: usize| distribution.get(index).copied().unwrap_or(0.0);
    let failure = |index: usize| at(index) * (1.0 - chance);
    let success = |index: usize| index.checked_sub(1).map_or(0.0, at) * chance;
    (0..=distribution.len()).map(|index| failure(index) + success(index)).collect()
}

/// Returns the probability that a Poisson variable with this mean exceeds `length`.
fn poisson_above(mean: f64, length: u64) -> f64 {
    if mean <= 0.0 {
        return 0.0;
    }
    // The time until `length + 1` events have occurred has an Erlang distribution. Its distribution
    // function is the regularised lower incomplete gamma function.
    gamma_lr((length + 1) as f64, mean)
}

/// Returns the probability that a reorganisation after a network partition is at least `depth`
/// blocks deep, which requires that both parts found that many blocks. One part has this share of
/// the total hash power; `span` is the duration of the partition in block times. `depth` is at
/// least 1.
pub fn partition_depth(share: f64, span: f64, depth: u64) -> f64 {
    poisson_above(share * span, depth - 1) * poisson_above((1.0 - share) * span, depth - 1)
}

/// Returns the probabilities that a double spend as in [`success`] succeeds and disconnects at
/// least d blocks. The first element is for d = `confirmations`, the next for one block more, and
/// so on. The list ends before the first probability that is not above `min`.
pub fn depths(params: &DuelParams, min: f64) -> Vec<f64> {
    let attack = Attack::new(params, Some(params.behind_max));
    let share = attack.share;
    // The probability of each deficit after the current number of honest blocks. If the attacker is
    // ahead, it has won.
    let mut deficits = vec![0.0; params.behind_max as usize];
    let mut chance = attack.success();
    // The probability that the attacker wins before the next honest block.
    let mut won = 1.0;
    if let Some(deficit_max) = params.confirmations.checked_sub(params.in_hand) {
        for (found, chance) in attack.chances(deficit_max).into_iter().enumerate() {
            won -= chance;
            if let Some(entry) = deficits.get_mut(deficit_max as usize - found) {
                *entry = chance;
            }
        }
    }
    let mut depths = Vec::new();
    while chance > min {
        depths.push(chance);
        let mut next_deficits = vec![0.0; deficits.len()];
        for deficit in (0..deficits.len()).rev() {
            let chance_here = deficits[deficit];
            match deficit.checked_sub(1) {
                Some(smaller) => deficits[smaller] += share * chance_here,
                None => won += share * chance_here,
            }
            if let Some(entry) = next_deficits.get_mut(deficit + 1) {
                *entry = (1.0 - share) * chance_here;
            }
        }
        chance -= won;
        deficits = next_deficits;
        won = 0.0;
    }
    depths
}

/// Returns the success probability of a Vector76 attack: the attacker shows blocks to the merchant
/// alone and then replaces them. `share` is the attacker's share of the total hash power and
/// `merchant` that of the merchant's node. `confirmations` is at least 1.
pub fn vector76(share: f64, merchant: f64, confirmations: u64) -> f64 {
    // The probability that an honest block is not found by the merchant's node.
    let by_others = (1.0 - merchant / (1.0 - share)).max(0.0);
    let attack = Attack { share, confirmations, in_hand: 0, wait: Wait::Raced, behind_max: None };
    let too_few: f64 = attack.chances(confirmations - 1).iter().sum();
    (1.0 - too_few).max(0.0) * by_others * (1.0 - merchant)
}

/// Returns the share of the main chain's blocks that belong to a selfish pool with the share α of
/// the hash power. In a tie, the share γ of the honest miners mines on the pool's block (Eyal and
/// Sirer 2014, equation 8). α must be below one half; a larger pool eventually gets all blocks.
pub fn selfish_revenue(alpha: f64, gamma: f64) -> f64 {
    let pool = alpha * (1.0 - alpha).powi(2) * (4.0 * alpha + gamma * (1.0 - 2.0 * alpha))
        - alpha * alpha * alpha;
    pool / (1.0 - alpha * (1.0 + (2.0 - alpha) * alpha))
}

/// Returns the α above which a selfish pool earns more than its share of the hash power, given γ
/// (Eyal and Sirer 2014, observation 1).
pub fn selfish_threshold(gamma: f64) -> f64 {
    (1.0 - gamma) / (3.0 - 2.0 * gamma)
}

/// The parameters of a double spend. `behind_max` is `None` if the attacker never gives up.
struct Attack {
    share: f64,
    confirmations: u64,
    in_hand: u64,
    wait: Wait,
    behind_max: Option<u64>,
}

impl Attack {
    fn new(params: &DuelParams, behind_max: Option<u64>) -> Self {
        let share = params.attacker as f64 / (params.honest + params.attacker) as f64;
        let DuelParams { confirmations, in_hand, wait, .. } = *params;
        Self { share, confirmations, in_hand, wait, behind_max }
    }

    /// Sums W(z − in_hand − m) over all m, weighted with their probabilities. The sum has no
    /// subtractions, so small probabilities keep their relative precision. Probabilities are
    /// multiplied as logarithms because (1 − q)^z underflows for large z.
    fn success(&self) -> f64 {
        assert!(
            (0.0..1.0).contains(&self.share),
            "the attacker's share must be at least 0 and below 1"
        );
        let mut log_chance = self.log_of_none();
        let mut sum = 0.0;
        for found in 0_u64.. {
            let chance = libm::exp(log_chance);
            let behind = self.confirmations as i64 - self.in_hand as i64 - found as i64;
            sum += chance * catch_up(self.share, behind, self.behind_max);
            if found as f64 >= self.mean() && chance <= TERM_SHARE_MIN * sum {
                break;
            }
            log_chance += self.log_of_one_more(found);
        }
        sum.min(1.0)
    }

    /// Returns the probabilities that the attacker finds 0, 1, … `upto` blocks until the payment
    /// has its confirmations.
    fn chances(&self, upto: u64) -> Vec<f64> {
        let steps = (0..upto).scan(self.log_of_none(), |log, found| {
            *log += self.log_of_one_more(found);
            Some(*log)
        });
        [self.log_of_none()].into_iter().chain(steps).map(libm::exp).collect()
    }

    /// The mean number of blocks that the attacker finds until the payment has its confirmations.
    /// The distribution decreases above it.
    fn mean(&self) -> f64 {
        self.confirmations as f64 * self.share / (1.0 - self.share)
    }

    /// The logarithm of the probability that the attacker finds no block until the payment has its
    /// confirmations.
    fn log_of_none(&self) -> f64 {
        match self.wait {
            Wait::Held => -self.mean(),
            Wait::Raced => self.confirmations as f64 * libm::log(1.0 - self.share),
        }
    }

    /// The logarithm of the ratio between the probabilities of `found + 1` and `found` blocks.
    fn log_of_one_more(&self, found: u64) -> f64 {
        let one_more = (found + 1) as f64;
        match self.wait {
            Wait::Held => libm::log(self.mean() / one_more),
            Wait::Raced => libm::log(self.share * (found + self.confirmations) as f64 / one_more),
        }
    }
}

/// Returns the Poisson probabilities of 0, 1, … `upto` events.
fn poisson(mean: f64, upto: u64) -> Vec<f64> {
    let steps = (0..upto).scan(libm::exp(-mean), |chance, found| {
        *chance *= mean / (found + 1) as f64;
        Some(*chance)
    });
    [libm::exp(-mean)].into_iter().chain(steps).collect()
}

/// V(d) of the module documentation, for d from 0 to `behind_max` − 1.
struct WinChances(Vec<f64>);

impl WinChances {
    /// Solves the equations for V(d) by fixed-point iteration from 0. The values increase
    /// monotonically and converge because the race ends with probability 1.
    fn solve(share: f64, delay: f64, behind_max: u64) -> Self {
        let in_transit = poisson(share * delay, behind_max);
        let mut win_chances = Self(vec![0.0; behind_max as usize]);
        loop {
            let mut change_max = 0.0_f64;
            for behind in 0..behind_max as i64 {
                let chance = share * win_chances.at(behind - 1)
                    + (1.0 - share) * win_chances.after_honest_block(&in_transit, behind + 1);
                let entry = &mut win_chances.0[behind as usize];
                change_max = change_max.max((chance - *entry).abs());
                *entry = chance;
            }
            if change_max < TOLERANCE {
                return win_chances;
            }
        }
    }

    /// V(d) for any d: 1 if the attacker is ahead, 0 if it has given up.
    fn at(&self, behind: i64) -> f64 {
        usize::try_from(behind).map_or(1.0, |behind| self.0.get(behind).copied().unwrap_or(0.0))
    }

    /// W(d) of the module documentation: the probability of winning at the moment when an honest
    /// block has been found. `in_transit` is the distribution of the number of blocks that the
    /// attacker finds while that block is in transit.
    fn after_honest_block(&self, in_transit: &[f64], behind: i64) -> f64 {
        if behind as usize >= self.0.len() {
            return 0.0;
        }
        let not_ahead = &in_transit[..=behind as usize];
        let ahead = 1.0 - not_ahead.iter().sum::<f64>();
        (0..).zip(not_ahead).map(|(found, chance)| chance * self.at(behind - found)).sum::<f64>()
            + ahead
    }
}

/// The iteration stops when no probability changes by more than this.
const TOLERANCE: f64 = 1e-14;

/// The summation stops when a term is below this fraction of the sum and terms are decreasing.
const TERM_SHARE_MIN: f64 = 1e-19;

/// The maximum of [`DuelParams::behind_max`]. With equal hash power, the length of a race grows
/// with its square.
pub const BEHIND_MAX: u64 = 100;

#[cfg(test)]
mod tests;
