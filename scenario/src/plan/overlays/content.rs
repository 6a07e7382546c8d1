//! Distributes items among peers. The popularity of items follows Zipf's law: popular items have
//! more copies and are searched for more often. Some peers, the free riders, share nothing.

use synod_dht::search::Item;
use synod_machine::{Bytes, PeerId, Rng};

use super::sybils::Censorship;
use crate::config::SearchesConfig;

/// Zipf's law: rank r is drawn with a probability proportional to r^-exponent.
#[derive(Clone, Debug)]
pub(crate) struct Zipf {
    /// By rank: the probability that this or an earlier rank is drawn, times [`UNIT`].
    cumulative: Vec<u64>,
}

impl Zipf {
    /// A distribution over `ranks` ranks. Panics if `ranks` is 0.
    pub(crate) fn new(ranks: usize, exponent: f64) -> Self {
        assert!(ranks > 0, "Zipf's law needs at least one rank");
        let weights: Vec<f64> = (1..=ranks).map(|rank| libm::pow(rank as f64, -exponent)).collect();
        let sum: f64 = weights.iter().sum();
        let mut probability = 0.0;
        let mut add = |weight: &f64| {
            probability += weight / sum;
            (probability * UNIT as f64) as u64
        };
        Self { cumulative: weights.iter().map(&mut add).collect() }
    }

    /// Draws a rank, counted from 0.
    pub(crate) fn draw(&self, rng: &mut Rng) -> usize {
        let drawn = rng.next_u64() >> 1;
        self.cumulative.partition_point(|end| *end <= drawn).min(self.cumulative.len() - 1)
    }
}

/// The integer that stands for the probability 1.
const UNIT: u64 = 1 << 63;

/// The items of a network and the peers that share them.
#[derive(Clone, Debug)]
pub(crate) struct Content {
    /// All items, the most popular first.
    pub(crate) things: Vec<Item>,
    /// By peer: the ranks of its items.
    pub(crate) holdings: Vec<Vec<u32>>,
}

impl Content {
    /// Distributes `copies` copies of `things` items. The fraction `free_riders` of the peers
    /// shares nothing; in Gnutella it was 66 per cent (Adar and Huberman 2000, "Free riding on
    /// Gnutella"). After one copy of each item, `popularity` determines which items are copied.
    /// Each copy goes to a random peer that is not a free rider, and is dropped if that peer
    /// already has the item.
    pub(crate) fn draw(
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
    pub(crate) fn items_of(&self, peer: u32) -> impl Iterator<Item = &Item> {
        self.holdings[peer as usize].iter().map(|rank| &self.things[*rank as usize])
    }

    /// The rank of the item with this name. If there is none, the first item gets the name.
    fn rank_for(&mut self, name: &str) -> usize {
        self.things.iter().position(|item| item.name.as_str() == name).unwrap_or_else(|| {
            let first = &mut self.things[0];
            *first = Item::new(first.hash, name, "", first.bytes).expect("the name was checked");
            0
        })
    }
}

/// The content of a scenario.
#[derive(Clone, Debug)]
pub(crate) struct Catalogue {
    pub(crate) content: Content,
    /// By rank: the peers that have the item.
    pub(crate) holders: Vec<Vec<PeerId>>,
    popularity: Zipf,
    pub(crate) censorship: Option<Censorship>,
}

/// The maximum number of random peers that are tried in order to find a fitting one.
const DRAWS_MAX: u32 = 1_000;

impl Catalogue {
    pub(crate) fn draw(config: &SearchesConfig, peers: u32, rng: &mut Rng) -> Self {
        let (items, copies) = config.amounts(peers);
        let popularity = Zipf::new(items, config.popularity);
        let honest = peers - config.censorship.as_ref().map_or(0, |it| it.sybils);
        let mut content =
            Content::draw(rng, honest, items, copies, config.free_riders, &popularity);
        content.holdings.resize(peers as usize, Vec::new());
        // A word that many items share would be a hot key in the tables.
        for (rank, item) in content.things.iter_mut().enumerate() {
            *item = Item::new(item.hash, &format!("item{rank}"), "", 1_000).expect("a short name");
        }
        let censorship = config.censorship.as_ref().map(|censorship| Censorship {
            sybils: honest..peers,
            item: content.rank_for(&censorship.item),
        });
        let mut holders = vec![Vec::new(); items];
        for (peer, ranks) in (0..).zip(&content.holdings) {
            ranks.iter().for_each(|rank| holders[*rank as usize].push(PeerId(peer)));
        }
        Self { content, holders, popularity, censorship }
    }

    pub(crate) fn has(&self, peer: PeerId, item: &Item) -> bool {
        self.content.items_of(peer.0).any(|own| own == item)
    }

    /// Draws the rank of an item, and a peer that lacks it and can ask for it. With a
    /// censorship, it is always the censored item.
    pub(crate) fn draw_search(
        &self,
        rng: &mut Rng,
        can_ask: impl Fn(PeerId) -> bool,
    ) -> Option<(PeerId, usize)> {
        let holdings = &self.content.holdings;
        let item = self.censorship.as_ref().map_or_else(|| self.popularity.draw(rng), |it| it.item);
        let lacks = |peer: PeerId| !holdings[peer.0 as usize].contains(&(item as u32));
        Some((draw_peer(rng, holdings.len() as u32, |peer| can_ask(peer) && lacks(peer))?, item))
    }
}

/// Draws a peer that fits, unless very few do.
pub(crate) fn draw_peer(
    rng: &mut Rng,
    peers: u32,
    fits: impl Fn(PeerId) -> bool,
) -> Option<PeerId> {
    (0..DRAWS_MAX).map(|_| PeerId(rng.below(peers.into()) as u32)).find(|peer| fits(*peer))
}

/// The item with this number. The first word of its name is unique, the second is shared by a tenth
/// of all items, and all items have the keyword `any`.
fn item(number: u32) -> Item {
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
