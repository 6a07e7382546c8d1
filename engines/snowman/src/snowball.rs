//! Snowball among the children of one block.
//!
//! Among many blocks, none might ever get α votes. So they compete bit by bit of their ids: a poll
//! strengthens the longest prefix that α votes share.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use synod_ordering::Ref;

const ID_BITS: usize = 256;

/// One validator's view of a contest between blocks.
#[derive(Debug, Default)]
pub struct Snowball {
    preference: Option<Ref>,
    /// How many polls each prefix has won. A prefix is the first bits of a block's id.
    strengths: BTreeMap<(Ref, usize), u32>,
    /// The block that has won the last polls, and their number.
    confidence: Option<(Ref, u32)>,
}

impl Snowball {
    /// Takes the votes of a poll, of which `alpha` make a majority.
    pub fn record(&mut self, votes: &BTreeMap<Ref, u32>, alpha: u32) {
        let votes_for = |(block, bits): (Ref, usize)| {
            let sharing = votes.iter().filter(|(other, _)| shared_bits(&block, other) >= bits);
            sharing.map(|(_, count)| count).sum::<u32>()
        };
        let prefixes =
            votes.keys().flat_map(|one| votes.keys().map(|other| (*one, shared_bits(one, other))));
        let won =
            prefixes.filter(|prefix| votes_for(*prefix) >= alpha).max_by_key(|(_, bits)| *bits);
        if let Some(prefix) = won {
            *self.strengths.entry(prefix).or_default() += 1;
        }
        self.confidence = match (won, self.confidence) {
            (Some((block, ID_BITS)), Some((last, count))) if block == last => {
                Some((block, count + 1))
            }
            (Some((block, ID_BITS)), _) => Some((block, 1)),
            (Some(_) | None, _) => None,
        };
    }

    /// Halves the strengths. Between two equal camps, a validator's lead is a random walk without
    /// drift, which can take very long to return to zero. A majority soon earns its lead again.
    pub(crate) fn fade(&mut self) {
        self.strengths.values_mut().for_each(|polls| *polls /= 2);
    }

    /// The block that has won β polls in a row, even if another is stronger.
    pub fn decided(&self, beta: u32) -> Option<Ref> {
        self.confidence.filter(|(_, count)| *count >= beta).map(|(block, _)| block)
    }

    /// The block that has won the last polls and their number, or else the preferred block.
    pub(crate) fn standing(&self) -> Option<(Ref, u32)> {
        self.confidence.or(self.preference.map(|block| (block, 0)))
    }

    /// Chooses among these blocks and those that have won a poll. At each bit in which they differ,
    /// the preference changes only to a stronger side.
    pub fn prefer(&mut self, blocks: &[Ref]) -> Option<Ref> {
        let known = blocks.iter().chain(self.strengths.keys().map(|(it, _)| it));
        let mut preferred = self.preference.or_else(|| known.clone().next().copied())?;
        let mut rivals = Vec::from_iter(known.filter(|block| **block != preferred));
        while let Some((bit, &rival)) =
            rivals.iter().map(|it| (shared_bits(&preferred, it), *it)).min()
        {
            if self.strength(&rival, bit + 1) > self.strength(&preferred, bit + 1) {
                preferred = rival;
            }
            rivals.retain(|block| **block != preferred && shared_bits(&preferred, block) > bit);
        }
        Some(*self.preference.insert(preferred))
    }

    /// How many polls the first bits of a block have won.
    fn strength(&self, block: &Ref, bits: usize) -> u32 {
        let has_them =
            |(winner, length): &(Ref, usize)| shared_bits(block, winner).min(*length) >= bits;
        self.strengths.iter().filter(|(prefix, _)| has_them(prefix)).map(|(_, polls)| polls).sum()
    }
}

fn shared_bits(one: &Ref, other: &Ref) -> usize {
    let mut differences = one.id.0.iter().zip(&other.id.0).map(|(a, b)| a ^ b).enumerate();
    let first = differences.find(|(_, bits)| *bits != 0);
    first.map_or(ID_BITS, |(index, bits)| 8 * index + bits.leading_zeros() as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALPHA: u32 = 15;

    /// Blocks whose ids begin with 00, 10 and 11.
    fn blocks() -> [Ref; 3] {
        [0x00, 0x80, 0xc0].map(|first| {
            let mut block = Ref::GENESIS;
            block.id.0[0] = first;
            block
        })
    }

    #[test]
    fn a_failed_poll_resets_the_confidence() {
        let [block, ..] = blocks();
        let mut snowball = Snowball::default();
        let decisions = [15, 14, 15, 20].map(|votes| {
            snowball.record(&[(block, votes)].into(), ALPHA);
            snowball.decided(2)
        });
        assert_eq!(decisions, [None, None, None, Some(block)]);
    }

    #[test]
    fn a_lead_that_has_faded_keeps_the_preference_until_a_rival_wins_a_poll() {
        let [first, second, _] = blocks();
        let mut snowball = Snowball::default();
        (0..7).for_each(|_| snowball.record(&[(second, 20)].into(), ALPHA));
        assert_eq!(snowball.prefer(&blocks()), Some(second));
        (0..3).for_each(|_| snowball.fade());
        assert_eq!(snowball.prefer(&blocks()), Some(second));
        snowball.record(&[(first, 20)].into(), ALPHA);
        assert_eq!(snowball.prefer(&blocks()), Some(first));
    }

    #[test]
    fn two_blocks_that_win_a_bit_together_take_the_preference_once_they_are_stronger() {
        let [first, second, third] = blocks();
        let mut snowball = Snowball::default();
        snowball.record(&[(first, 20)].into(), ALPHA);
        let preferences = [(); 2].map(|()| {
            snowball.record(&[(first, 4), (second, 8), (third, 8)].into(), ALPHA);
            snowball.prefer(&blocks())
        });
        assert_eq!(preferences, [Some(first), Some(second)]);
        assert_eq!(snowball.decided(1), None);
    }
}
