//! A proposer that signs thousands of blocks for one slot.

use std::path::Path;

use synod_consensus::engine::{Block, ChainEvent, register};
use synod_scenario::{Scenario, Watch};

use super::*;

const SIBLINGS: u32 = 10_000;
const VALIDATORS: usize = 4;

/// Gasper with the adversary [`Flooder`].
#[derive(Debug)]
struct Flooded(Gasper);

impl Engine for Flooded {
    const ABOUT: About = About { name: "flooded", ..Gasper::ABOUT };
    const CHOOSES_HEAD: bool = Gasper::CHOOSES_HEAD;

    type Rule = Rule;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn check_header(
        config: &Rule,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        Gasper::check_header(config, tree, header, now)
    }

    fn finalized(config: &Rule, tree: &BlockTree, header: &SharedHeader) -> Option<BlockId> {
        Gasper::finalized(config, tree, header)
    }

    fn slot_proposer(config: &Rule, first: &Header, time: Time) -> Option<ValidatorId> {
        Gasper::slot_proposer(config, first, time)
    }

    fn restore(config: &Rule, params: &Params, tree: &BlockTree, disk: Vec<(Key, Record)>) -> Self {
        Self(Gasper::restore(config, params, tree, disk))
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        self.0.on_event(event, cx);
    }

    fn adversaries() -> Vec<(&'static str, Box<dyn Adversary<Self>>)> {
        Vec::from([("flooder", Box::<Flooder>::default() as _)])
    }
}

/// Offers one sibling of its first block after the other, in each way that it has: it gossips the
/// block, makes it its tip, and attests to it once in each epoch.
#[derive(Debug, Default)]
struct Flooder {
    first: Option<Block>,
    count: u32,
    attested_epoch: Option<u64>,
}

impl Adversary<Flooded> for Flooder {
    fn on_event(&mut self, node: &mut Flooded, event: EventOf<'_, Flooded>, cx: &mut Context<'_>) {
        let Some(first) = &self.first else {
            node.0.observe(event, cx);
            self.first = node.0.propose(cx);
            return cx.set_timer(Timer::Release, cx.now + PAUSE);
        };
        match event {
            ChainEvent::Timer(Timer::Release) if self.count < SIBLINGS => {
                self.count += 1;
                let time = first.header().time + Duration::from_nanos(self.count.into());
                let header = Header { time, ..first.header().clone() };
                let sibling = cx.signed(&Block::new(header, first.coinbase().clone(), Vec::new()));
                self.attest(sibling.id(), &node.0, cx);
                cx.add_block(sibling);
                cx.count("siblings");
                cx.set_timer(Timer::Release, cx.now + PAUSE);
            }
            ChainEvent::Stored(id) => {
                let parent = cx.tree().get(&id).map(|node| node.header().parent);
                if parent == Some(first.header().parent) {
                    cx.prefer(id);
                }
            }
            _ => {}
        }
    }
}

impl Flooder {
    fn attest(&mut self, head: BlockId, engine: &Gasper, cx: &mut Context<'_>) {
        let schedule = &engine.store.schedule;
        let slot = schedule.slot_at(cx.now);
        let epoch = Some(schedule.epoch_of(slot));
        let by = cx.me().expect("the adversary is a validator");
        if self.attested_epoch < epoch && schedule.committee(slot).contains(&by) {
            self.attested_epoch = epoch;
            let data = AttestationData { head, ..engine.head.attestation_data(slot) };
            let attestation = Attestation { data, by, signature: cx.sign(&data.digest(schedule)) };
            cx.broadcast(Message::Attestation(Arc::new(Gossiped::new(attestation))));
        }
    }
}

/// Leaves time for the headers and the body of each sibling to be requested.
const PAUSE: Duration = Duration::from_millis(20);

/// Node 3 hears other siblings first, so it must take a third to get onto the chain of the others.
#[test]
fn ten_thousand_siblings_fill_no_store_and_finality_goes_on() {
    register::<Flooded>();
    let text = format!(
        "name = 'siblings'\npeers = {VALIDATORS}\ntopology.kind = 'complete'\n\
         links.delay = '2 ms'\ngossip.kind = 'flood'\nstop.time = '300 s'\n\
         chain.block-time = '4 s'\nchain.engine = {{ kind = 'flooded', epoch-slots = 4 }}\n\
         adversaries = [{{ peers = [0], behaviour = 'flooder' }}]\n\
         actions = [{{ do = 'partition', at = '0 s', sides = [[0, 1, 2], [3]] }}, \
                    {{ do = 'partition', at = '80 s', sides = [[0, 3], [1, 2]] }}, \
                    {{ do = 'heal', at = '120 s' }}]"
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, Path::new(".")));
    let plan = plan.unwrap_or_else(|error| panic!("{error}"));
    let run = synod_scenario::run(plan, None, |_| Watch::GoOn);
    let run = run.unwrap_or_else(|broken| panic!("{broken}"));
    assert_eq!(run.outcome.engine_events["siblings"], u64::from(SIBLINGS));
    for peer in run.world.net().peers().skip(1) {
        let tree = run.world.net().protocol(peer).expect("it is up").replica().tree();
        let mut counts: BTreeMap<u64, usize> = BTreeMap::new();
        for node in tree.iter() {
            let slot = node.header().time.since(Time::ZERO).as_secs() / 4;
            *counts.entry(slot).or_default() += 1;
        }
        let most = *counts.values().max().expect("it has the genesis");
        assert!(most <= 2 * VALIDATORS && (peer.0 != 3 || most > 2), "{counts:?}");
        assert!(tree.last_final().height() > Height(20), "{counts:?}");
    }
}
