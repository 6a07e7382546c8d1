//! A consensus engine. Time is cut into slots, and a ticket is drawn for each. Its holder may make
//! one block, and the longest chain wins.

use serde::{Deserialize, Serialize};
use synod::engine::{
    About, BlockTree, ChainEvent, Config, Context, Engine, EventOf, Header, HeaderError, Key,
    Parameters, Params, SharedHeader, Time, ValidatorId, digest,
};

/// What a genesis, a scenario or `up --param` can set.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RaffleParams {
    /// The tickets of the first validator. Each of the others has one.
    pub tickets: u8,
}

impl Default for RaffleParams {
    fn default() -> Self {
        Self { tickets: 1 }
    }
}

impl Parameters for RaffleParams {
    fn check(&self, _validators: usize) -> Result<(), String> {
        if self.tickets == 0 {
            Err("`tickets` is 0, but must be at least 1".to_owned())
        } else {
            Ok(())
        }
    }
}

/// The engine of one replica.
#[derive(Debug)]
pub struct Raffle {
    config: Config<RaffleParams>,
    /// The last slot in which this validator has made a block. It is saved, so that a restart
    /// brings no second one.
    last_slot: u64,
}

impl Engine for Raffle {
    const ABOUT: About = About {
        summary: "A ticket is drawn for each slot, and its holder makes the block",
        ..About::named("raffle")
    };

    type Rule = Config<RaffleParams>;
    /// Validators need not talk, because the replica gossips blocks and payments.
    type Message = ();
    /// The only timer: the next slot begins.
    type Timer = ();
    /// The only record: `last_slot`.
    type Record = u64;

    /// A header must be in a later slot than its parent, and have the signature of that slot's
    /// winner.
    fn check_header(
        config: &Self::Rule,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        let parent = tree.get(&header.parent).expect("the parent is in the tree").header();
        let slot = slot_at(config, header.time);
        if slot <= slot_at(config, parent.time) {
            return Err(HeaderError::Past { expected: parent.time, got: header.time });
        }
        // A block that comes early would take the slots before it from their owners.
        if header.time > now + config.block_time {
            return Err(HeaderError::Future {
                expected: now + config.block_time,
                got: header.time,
            });
        }
        if config.signers(header) == Some(vec![winner(config, header, slot)]) {
            Ok(())
        } else {
            Err(HeaderError::Seal)
        }
    }

    fn restore(config: &Self::Rule, _: &Params, _: &BlockTree, disk: Vec<(Key, u64)>) -> Self {
        Self { config: config.clone(), last_slot: disk.first().map_or(0, |(_, slot)| *slot) }
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        let slot = slot_at(&self.config, cx.now);
        match event {
            ChainEvent::Start => {}
            ChainEvent::Timer(()) => self.make_block(slot, cx),
            _ => return,
        }
        cx.set_timer((), Time((slot + 1) * self.config.block_time.as_nanos() as u64));
    }
}

impl Raffle {
    fn make_block(&mut self, slot: u64, cx: &mut Context<'_>) {
        let tip = cx.tip().header();
        let is_free = slot > self.last_slot && slot > slot_at(&self.config, tip.time);
        if is_free && cx.me() == Some(winner(&self.config, tip, slot)) {
            self.last_slot = slot;
            cx.save(0, &slot);
            let block = cx.signed(&cx.propose(&()));
            cx.add_block(block);
            cx.count("wins");
        }
    }
}

fn slot_at(config: &Config<RaffleParams>, time: Time) -> u64 {
    time.0 / config.block_time.as_nanos() as u64
}

/// The validator that may make the block of a slot, on the chain to which `header` belongs.
fn winner(config: &Config<RaffleParams>, header: &Header, slot: u64) -> ValidatorId {
    let [a, b, c, d, ..] = digest("raffle", &(header.chain, slot)).0;
    let extra_tickets = u32::from(config.params.tickets) - 1;
    let ticket =
        u32::from_le_bytes([a, b, c, d]) % (config.validators.len() as u32 + extra_tickets);
    ValidatorId(ticket.saturating_sub(extra_tickets) as u8)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Random networks with crashes, partitions, wrong clocks and dishonest validators.
    #[test]
    fn the_swarm_finds_no_failure() {
        let met = synod::check::swarm(synod::engine::register::<Raffle>(), 50);
        assert!(met.contains_key("wins"), "{met:?}");
    }
}
