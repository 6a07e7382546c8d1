//! Distributes items among peers. The popularity of items follows Zipf's law: popular items have
//! more copies and are searched for more often. Some peers, the free riders, share nothing.

use synod_dht::search::Item;
use synod_machine::{Bytes, Rng};

/// Zipf's law: rank r is drawn with a probability proportional to r^-exponent.
#[derive(Clone, Debug)]
pub struct Zipf {
    /// By rank: the probability that this or an earlier rank is drawn, times [`UNIT`].
    cumulative: Vec<u64>,
}

impl Zipf {
    /// A distribution over `ranks` ranks. Panics if `ranks` is 0.
    pub fn new(ranks: usize, exponent: f64) -> Self {
        assert!(ranks > 0, "Zipf's law needs at least one rank");
        let weights: Vec<f64> = (1..=ranks).map(|rank| (rank as f64).powf(-exponent)).collect();
        let sum: f64 = weights.iter().sum();
        let mut probability = 0.0;
        let mut add = |weight: &f64| {
            probability += weight / sum;
            (probability * UNIT as f64) as u64
        };
        Self { cumulative: weights.iter().map(&mut add).collect() }
    }

    /// Draws a rank, counted from 0.
    pub fn draw(&self, rng: &mut Rng) -> usize {
        let drawn = rng.next_u64() >> 1;
        self.cumulative.partition_point(|end| *end <= drawn).min(self.cumulative.len() - 1)
    }
}

/// The integer that stands for the probability 1.
const UNIT: u64 = 1 << 63;

/// The items of a network and the peers that share them.
#[derive(Clone, Debug)]
pub struct Content {
    /// All items, the most popular first.
    pub things: Vec<Item>,
    /// By peer: the ranks of its items.
    pub holdings: Vec<Vec<u32>>,
}

impl Content {
    /// Distributes `copies` copies of `things` items. The fraction `free_riders` of the peers
    /// shares nothing; in Gnutella it was 66 per cent (Adar and Huberman 2000, "Free riding on
    /// Gnutella"). After one copy of each item, `popularity` determines which items are copied.
    /// Each copy goes to a random peer that is not a free rider, and is dropped if that peer
    /// already has the item.
    pub fn draw(
        rng: &mut Rng,
        peers: u32,
        things: usize,
        copies: usize,
        free_riders: f64,
        popularity: &Zipf,
    ) -> Self {
        let sharing_count = (f64::from(peers) * (1.0 - free_riders)).ceil() as u64;
        // The first `sharing_count` peers in this order share items.
        let mut shuffled: Vec<u32> = (0..peers).collect();
        rng.shuffle(&mut shuffled);
        let mut holdings = vec![Vec::new(); peers as usize];
        for copy in 0..copies {
            let rank = if copy < things { copy } else { popularity.draw(rng) } as u32;
            let held: &mut Vec<u32> =
                &mut holdings[shuffled[rng.below(sharing_count.max(1)) as usize] as usize];
            if !held.contains(&rank) {
                held.push(rank);
            }
        }
        Self { things: (0..things as u32).map(item).collect(), holdings }
    }

    /// The items that a peer shares.
    pub fn items_of(&self, peer: u32) -> impl Iterator<Item = &Item> {
        self.holdings[peer as usize].iter().map(|rank| &self.things[*rank as usize])
    }
}

/// The item with this number. The first word of its name is unique, the second is shared by a tenth
/// of all items, and all items have the keyword `any`.
pub(super) fn item(number: u32) -> Item {
    let mut hash = Bytes::ZERO;
    // Multiplication by an odd number is a permutation, so all hashes differ.
    hash.0[..8].copy_from_slice(
        &(u64::from(number) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes(),
    );
    hash.0[8..12].copy_from_slice(&number.to_le_bytes());
    let name = format!("thing{number} kind{}", number % 10);
    Item::new(hash, &name, "any", 1_000).expect("the name is short enough")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_are_drawn_by_zipfs_law() {
        let law = Zipf::new(4, 1.0);
        let mut rng = Rng::new(1, 0, "zipf");
        let mut times = [0_u32; 4];
        for _ in 0..25_000 {
            times[law.draw(&mut rng)] += 1;
        }
        // The expected shares are 12, 6, 4 and 3 of 25. Five standard deviations are at most 400.
        for (times, expected) in times.into_iter().zip([12_000_i64, 6_000, 4_000, 3_000]) {
            assert!(
                (i64::from(times) - expected).abs() < 400,
                "drawn {times} times, expected {expected}"
            );
        }
    }

    #[test]
    fn free_riders_share_nothing_and_every_item_has_a_copy() {
        let law = Zipf::new(50, 1.0);
        let content = Content::draw(&mut Rng::new(1, 0, "content"), 100, 50, 500, 0.6, &law);
        assert!(content.holdings.iter().filter(|held| held.is_empty()).count() >= 60);
        let copies = |rank| content.holdings.iter().filter(|held| held.contains(&rank)).count();
        assert!((0..50).all(|rank| copies(rank) > 0));
        assert!(copies(0) > copies(49));
    }
}
