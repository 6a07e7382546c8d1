//! Records one simulated node's inputs and decisions, which `tests/specification` replays in
//! Ethereum's executable specification. `records.py` there describes the JSON.
//!
//! The recorder wraps the engine, so it sees the inputs before the engine filters or delays them.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::cell::RefCell;
use std::path::Path;
use std::{env, fs, thread_local};

use serde::Serialize;
use serde_json::{Map, Value, json};
use synod_consensus::engine::{
    About, Adversary, BlockId, BlockTree, ChainEvent, Context, Engine, EngineState, EventOf,
    Header, HeaderError, Key, Params, SharedHeader, Time, ValidatorId, register,
};
use synod_scenario::{Scenario, Watch};

use crate::attestation::{Attestation, Checkpoint};
use crate::seal::Seal;
use crate::withholder::Withholder;
use crate::{Gasper, Message, Record, Rule, Timer};

const RECORDED: ValidatorId = ValidatorId(0);

/// Writes the traces to the folder `SYNOD_TRACES`, if that is set.
#[test]
fn each_scenario_for_the_specification_gives_a_trace() {
    register::<Recorder>();
    let scenarios =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/specification/scenarios");
    for entry in fs::read_dir(&scenarios).expect("a readable folder") {
        let text = fs::read_to_string(entry.expect("an entry").path()).expect("a readable file");
        let text = text.replace(Gasper::ABOUT.name, Recorder::ABOUT.name);
        let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, &scenarios));
        let plan = plan.unwrap_or_else(|error| panic!("{error}"));
        let ended = synod_scenario::run(plan, None, |_| Watch::GoOn);
        let name = ended.unwrap_or_else(|broken| panic!("{broken}")).outcome.scenario;
        let trace = TRACE.take();
        assert!(trace.duties.len() >= 48, "{name} must have at least six epochs");
        if let Some(folder) = env::var_os("SYNOD_TRACES") {
            let path = Path::new(&folder).join(format!("{name}.json"));
            fs::write(path, json!(trace).to_string()).expect("a writable folder");
        }
    }
}

thread_local! {
    /// A simulation runs in one thread, and does not hand out its engines.
    static TRACE: RefCell<Trace> = RefCell::default();
}

#[derive(Default, Serialize)]
struct Trace {
    chain: Value,
    duties: Vec<Value>,
    steps: Vec<Value>,
    #[serde(skip)]
    seconds: u64,
    #[serde(skip)]
    own_attestation: Option<Attestation>,
}

impl Trace {
    fn record_time(&mut self, engine: &Gasper, now: Time) {
        let schedule = &engine.store.schedule;
        for slot in self.duties.len() as u64..=schedule.slot_at(now) {
            let proposer = schedule.proposer(slot).0;
            let committee: Vec<u8> = schedule.committee(slot).iter().map(|it| it.0).collect();
            self.duties.push(json!({ "proposer": proposer, "committee": committee }));
        }
        let seconds = (now.0 - schedule.start.0) / 1_000_000_000;
        if seconds != self.seconds {
            self.seconds = seconds;
            self.steps.push(json!({ "kind": "tick", "seconds": seconds }));
        }
    }

    fn record_input(&mut self, engine: &Gasper, event: &EventOf<'_, Gasper>, cx: &Context<'_>) {
        match event {
            ChainEvent::Message(_, Message::Attestation(gossiped)) => {
                let vote = vote(&gossiped.attestation);
                self.steps.push(json!({ "kind": "attestation", "vote": vote, "is_own": false }));
            }
            ChainEvent::Start => self.chain = chain(&engine.config, cx.tip().id()),
            ChainEvent::Stored(id) => {
                let node = cx.tree().get(id).expect("a stored block is in the tree");
                self.steps.push(block(engine, node.shared_header()));
            }
            _ => {}
        }
    }

    fn record_own_attestation(&mut self, engine: &Gasper) {
        let latest = engine.pool.attestations().filter(|it| it.by == RECORDED).last();
        if let Some(own) = latest
            && self.own_attestation != Some(*own)
        {
            self.own_attestation = Some(*own);
            self.steps.push(json!({ "kind": "attestation", "vote": vote(own), "is_own": true }));
        }
    }

    /// The head is the replica's tip, so that the test also covers how it follows the engine.
    fn record_view(&mut self, engine: &Gasper, cx: &Context<'_>) {
        let store = &engine.store;
        let balances: Vec<u64> =
            engine.head.balances.accounts.iter().map(|account| account.balance).collect();
        let mut weights = Map::new();
        for (node, weight) in store.blocks.iter().zip(store.weights()) {
            let has_rival = node.parent.is_some_and(|parent| store.children(parent).count() > 1);
            if has_rival || node.id() == engine.head.root {
                weights.insert(node.id().to_string(), json!(weight));
            }
        }
        let view = json!({
            "kind": "view",
            "head": cx.tip().id().to_string(),
            "justified": checkpoint(store.justified),
            "finalized": checkpoint(store.finalized),
            "balances": balances,
            "weights": weights,
        });
        if self.steps.last() != Some(&view) {
            self.steps.push(view);
        }
    }
}

fn chain(config: &Rule, genesis: BlockId) -> Value {
    let stakes: Vec<u64> = config.validator_ids().map(|it| config.stakes.of(it)).collect();
    json!({
        "genesis": genesis.to_string(),
        "stakes": stakes,
        "slot_ms": config.block_time.as_millis(),
        "epoch_slots": config.params.epoch_slots,
        "proposer_boost": config.params.proposer_boost,
        "inactivity_quotient": config.params.inactivity_quotient,
    })
}

fn block(engine: &Gasper, header: &SharedHeader) -> Value {
    let seal = Seal::of(header);
    let votes: Vec<Value> = seal.attestations().map(|it| vote(&it)).collect();
    let slashings: Vec<[Value; 2]> =
        seal.slashings.iter().map(|slashing| slashing.0.each_ref().map(vote)).collect();
    let signers = engine.config.signers(header).expect("a stored block is signed");
    json!({
        "kind": "block",
        "root": header.id().to_string(),
        "parent": header.parent.to_string(),
        "slot": engine.store.schedule.slot_at(header.time),
        "proposer": signers[0].0,
        "votes": votes,
        "slashings": slashings,
    })
}

fn vote(Attestation { data, by, .. }: &Attestation) -> Value {
    json!({
        "by": by.0,
        "slot": data.slot,
        "head": data.head.to_string(),
        "source": checkpoint(data.source),
        "target": checkpoint(data.target),
    })
}

fn checkpoint(Checkpoint { epoch, root }: Checkpoint) -> Value {
    json!({ "epoch": epoch, "root": root.to_string() })
}

/// Gasper under another name, with one validator recorded.
#[derive(Debug)]
struct Recorder(Gasper);

impl Engine for Recorder {
    const ABOUT: About = About { name: "recorded", ..Gasper::ABOUT };
    const CHOOSES_HEAD: bool = Gasper::CHOOSES_HEAD;
    const WEIGHS_STAKES: bool = Gasper::WEIGHS_STAKES;
    const DRAWS_LEADERS: bool = Gasper::DRAWS_LEADERS;

    type Rule = Rule;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        let engine = &mut self.0;
        if cx.me() != Some(RECORDED) {
            return engine.on_event(event, cx);
        }
        TRACE.with_borrow_mut(|trace| {
            let is_step_done = matches!(event, ChainEvent::StepDone);
            trace.record_time(engine, cx.now);
            trace.record_input(engine, &event, cx);
            engine.on_event(event, cx);
            trace.record_own_attestation(engine);
            if is_step_done {
                trace.record_view(engine, cx);
            }
        });
    }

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

    fn restore(config: &Rule, params: &Params, tree: &BlockTree, disk: Vec<(Key, Record)>) -> Self {
        Self(Gasper::restore(config, params, tree, disk))
    }

    fn slot_proposer(config: &Rule, first: &Header, time: Time) -> Option<ValidatorId> {
        Gasper::slot_proposer(config, first, time)
    }

    fn state(&self, tip: &SharedHeader) -> EngineState {
        self.0.state(tip)
    }

    fn check(&self) {
        self.0.check();
    }

    fn adversaries() -> Vec<(&'static str, Box<dyn Adversary<Self>>)> {
        let withholder: Box<dyn Adversary<Self>> = Box::new(Wrapped(Withholder::default()));
        Vec::from([("withholder", withholder)])
    }
}

/// Gasper's adversary, for the engine inside a recorder.
#[derive(Debug)]
struct Wrapped(Withholder);

impl Adversary<Recorder> for Wrapped {
    fn on_event(
        &mut self,
        recorder: &mut Recorder,
        event: EventOf<'_, Recorder>,
        cx: &mut Context<'_>,
    ) {
        self.0.on_event(&mut recorder.0, event, cx);
    }
}
