//! Networks of whole nodes with pBFT: the messages for each decision, the effect of too many
//! adversaries, and the recovery of a validator that lost its disk.

use synod_consensus::pbft::PIPELINE_DEPTH_MAX;
use synod_consensus::{Command as ReplicaCommand, SafetyViolation};
use synod_ledger::{Amount, Certificate, Height, PaymentBuilder, Seal, Tx};
use synod_machine::{PeerId, Time};
use synod_peer::{Command, Peer};
use synod_scenario::{Scenario, Trial, keys};
use synod_sim::World;

fn world(text: &str) -> World<Trial> {
    let scenario = Scenario::parse(text).unwrap_or_else(|error| panic!("{error}"));
    Trial::world(
        scenario
            .draw(scenario.seed, |_| panic!("the scenario refers to no files"))
            .expect("the scenario is valid"),
    )
}

/// A network of `count` validators and, as the last node, an observer, all connected to each other.
/// `settings` are further settings of the scenario.
fn validators(count: u32, settings: &str) -> World<Trial> {
    world(&format!(
        "name = 'validators'\npeers = {}\ntopology = {{ kind = 'complete' }}\nlinks = {{ delay = \
         '10 ms' }}\nstop = {{ time = '1 h' }}\n{settings}\n[chain]\nengine = {{ kind = 'pbft', \
         validators = {count} }}\n",
        count + 1
    ))
}

/// Runs the network until this virtual time.
fn run(world: &mut World<Trial>, until_seconds: u64) {
    world.run(Time::from_secs(until_seconds), u64::MAX);
}

/// A transaction that spends the genesis's coin with this index.
fn payment(world: &World<Trial>, coin_index: usize) -> Tx {
    let chain = world.experiment().chain();
    let owner = keys::key(0);
    let (name, spent) = chain.state().coins_of(&owner.address())[coin_index];
    let builder = PaymentBuilder::new(chain.rules().chain).spend(name, spent, &owner);
    builder
        .pay(owner.address(), Amount(10))
        .fee(Amount(1_000))
        .build(owner.address())
        .expect("the coin covers the payment")
}

fn submit(world: &mut World<Trial>, peer: PeerId, tx: Tx) {
    let (_, net) = world.parts_mut();
    let command = ReplicaCommand::Submit { ticket: 0, tx };
    net.command(net.now(), peer, Command::Replica(command));
}

fn peer(world: &World<Trial>, index: u32) -> &Peer {
    world.net().protocol(PeerId(index)).expect("the peer is online")
}

/// The message counts of the paper's normal case (OSDI '99, section 4.2): 24, 84, 180 and 1,860
/// messages between 4, 7, 10 and 31 replicas, and one reply from each.
#[test]
fn a_request_costs_as_many_messages_as_in_the_paper() {
    for (count, between_replicas) in [(4, 24), (7, 84), (10, 180), (31, 1_860)] {
        let mut world = validators(count, "");
        run(&mut world, 5);
        // The first transaction of an owner also introduces the owner to the validators, so the
        // second one is measured.
        let first = payment(&world, 0);
        let second = payment(&world, 1);
        submit(&mut world, PeerId(count), first);
        run(&mut world, 10);
        let sent =
            |world: &World<Trial>, kind| world.net().counters().traffic.of(kind).sent.messages;
        let kinds = [
            "request",
            "client",
            "pre_prepare",
            "prepare",
            "commit",
            "reply",
            "checkpoint",
            "view_change",
        ];
        let before = kinds.map(|kind| sent(&world, kind));
        submit(&mut world, PeerId(count), second.clone());
        run(&mut world, 15);
        let cost: Vec<u64> =
            kinds.iter().zip(before).map(|(kind, before)| sent(&world, kind) - before).collect();
        let n = u64::from(count);
        assert_eq!(
            cost,
            [1, 0, n - 1, (n - 1) * (n - 1), n * (n - 1), n, 0, 0],
            "{kinds:?} for {n} validators"
        );
        assert_eq!(cost[2] + cost[3] + cost[4], between_replicas, "{n} validators");
        for index in 0..=count {
            assert_eq!(
                peer(&world, index).replica().state().height(),
                Height(2),
                "peer {index} of {n}"
            );
        }
    }
}

fn violations(world: &World<Trial>) -> Vec<(PeerId, SafetyViolation)> {
    let mut violations = world.experiment().violations().to_vec();
    violations.sort_by_key(|(peer, _)| *peer);
    violations
}

#[test]
fn f_colluders_cannot_fork_the_chain_but_f_plus_one_can_and_both_certificates_are_reported() {
    let load = "load = { rate = 10.0, until = '20 s' }\n";
    let mut world =
        validators(4, &format!("{load}adversaries = [{{ peers = [0], behaviour = 'colluder' }}]"));
    run(&mut world, 60);
    assert_eq!(violations(&world), []);
    assert!(peer(&world, 4).replica().state().height() > Height(10), "payments must be confirmed");

    let mut world = validators(
        4,
        &format!("{load}adversaries = [{{ peers = ['0-1'], behaviour = 'colluder' }}]"),
    );
    run(&mut world, 60);
    let violations = violations(&world);
    for honest in [2, 3, 4] {
        let reported = violations.iter().filter(|(peer, _)| *peer == PeerId(honest)).count();
        assert_eq!(reported, 1, "peer {honest} must report one violation: {violations:?}");
    }
    let agreed = world.experiment().chain().pbft().expect("the engine is pBFT").clone();
    for (_, violation) in &violations {
        let [one, other] = &violation.headers;
        assert_ne!(one.id(), other.id());
        for header in [one, other] {
            let Seal::Agreed { certificate } = &header.seal else {
                panic!("the block has a certificate")
            };
            // The validator that has made it would not verify its signatures again.
            let certificate = Certificate::new(certificate.view(), certificate.votes().to_vec());
            let keys = agreed.validators();
            let quorum = agreed.quorum();
            assert!(
                certificate.verify(keys, quorum, header.chain, violation.height, header.id()),
                "{header:?}"
            );
        }
    }
}

/// Whether the certificate at this height of a node's chain contains the vote of a validator.
fn has_voted(world: &World<Trial>, peer_index: u32, height: Height, validator: u8) -> bool {
    let replica = peer(world, peer_index).replica();
    let node = replica.tree().ancestor(&replica.tip(), height).expect("the chain has this height");
    let Seal::Agreed { certificate } = &node.header().seal else {
        panic!("the block has a certificate")
    };
    certificate.votes().iter().any(|(index, _)| *index == validator)
}

#[test]
fn a_validator_that_lost_its_disk_catches_up_despite_lying_donors_and_votes_again_when_that_is_safe()
 {
    let mut world = validators(
        7,
        "load = { rate = 20.0, until = '60 s' }\nadversaries = [{ peers = [0, 1], behaviour = \
         'lying-donor' }]\nactions = [\n{ do = 'wipe', at = '10 s', peers = [5] },\n{ do = \
         'start', at = '15 s', peers = [5] },\n]",
    );
    run(&mut world, 10);
    let lost_at = peer(&world, 7).replica().state().height();
    assert!(lost_at > Height(30), "the chain must be long enough when the disk is lost: {lost_at}");
    let mut silent_until = None;
    for second in 15..=90 {
        run(&mut world, second);
        let height = world
            .net()
            .protocol(PeerId(5))
            .and_then(|peer| peer.replica().agreement()?.silent_until());
        silent_until = silent_until.max(height);
    }
    let silent_until = silent_until.expect("the validator must stop voting for a while");
    let top = peer(&world, 7).replica().state().height();
    assert!(
        silent_until > lost_at,
        "the validator must wait for a height above {lost_at}: {silent_until}"
    );
    assert!(top.0 > silent_until.0 + 10, "the chain must grow far above {silent_until}: {top}");
    let returned = peer(&world, 5).replica();
    assert_eq!(returned.tip(), peer(&world, 7).replica().tip());
    assert_eq!(returned.agreement().expect("it is a validator").silent_until(), None);
    let votes = |from: u64, to: u64| {
        (from..=to).filter(|height| has_voted(&world, 7, Height(*height), 5)).count()
    };
    assert!(votes(silent_until.0 + 2, top.0) > 0, "the validator must vote again");
    // The validator may have voted for heights that were in progress when it lost its disk. It must
    // not vote for later heights up to `silent_until`, because it could contradict a forgotten
    // vote.
    let silent_from = (lost_at.0 + 1 + PIPELINE_DEPTH_MAX).min(silent_until.0);
    assert_eq!(
        votes(silent_from, silent_until.0),
        0,
        "no vote is allowed from {silent_from} to {silent_until}"
    );
    let lies = world.experiment().rejects().iter().filter(|((by, _), _)| by.0 <= 1);
    assert!(
        lies.map(|(_, count)| count).sum::<u64>() > 0,
        "lies must be rejected: {:?}",
        world.experiment().rejects()
    );
    let others = world
        .experiment()
        .rejects()
        .iter()
        .filter(|((by, reason), _)| by.0 > 1 && reason.is_fault());
    assert_eq!(
        others.count(),
        0,
        "honest peers must not break the protocol: {:?}",
        world.experiment().rejects()
    );
}
