use super::*;

/// Four validators of pBFT, of which the first runs twice, with one move.
fn parse(fields: &str) -> Result<Scenario, ScenarioError> {
    Scenario::parse(&format!(
        "name = 'moves'
        peers = 4
        topology.kind = 'complete'
        links.delay = '1 ms'
        stop.time = '1 s'
        chain.engine = {{ kind = 'pbft', validators = 4 }}
        adversaries = [{{ peers = [0], behaviour = 'twins' }}]
        schedule = [{{ {fields} }}]"
    ))
}

#[test]
fn a_move_is_told_in_one_sentence_and_survives_a_file() {
    for (fields, sentence) in [
        ("do = 'mute', peers = [4], round = 5", "In round 5, nobody hears p4."),
        (
            "do = 'mute', peers = [1], others = [2, 3], messages = ['commit'], rounds = 2",
            "In rounds 1 and 2, p2 and p3 do not hear the `commit` messages of p1.",
        ),
        (
            "do = 'deafen', peers = [2], messages = ['prepare'], leader = 1",
            "Whenever p1 leads, p2 does not hear the `prepare` messages of the others.",
        ),
        (
            "do = 'delay', peers = [0], delay = '900 ms', every = 1, round = 3",
            "From round 3 on, all the time, the messages of p0 arrive 900 ms late.",
        ),
        (
            "do = 'crash', peers = [1, 2], round = 3, rounds = 2, every = 4",
            "In 2 of every 4 rounds (3 and 4, 7 and 8, …), p1 and p2 are down.",
        ),
        (
            "do = 'split', peers = [0, 1, 2], round = 2, rounds = 3",
            "In rounds 2 to 4, p0, p1 and p2 are cut off from the others.",
        ),
        (
            "do = 'restart', peers = [3], every = 1",
            "In each round, p3 crashes and restarts at once.",
        ),
        (
            "do = 'misbehave', peers = [4], behaviour = 'slow', leader = 0, rounds = 2",
            "Whenever p0 leads, and in the round after, p4 acts as the adversary `slow`.",
        ),
    ] {
        let scenario = parse(fields).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(scenario.schedule[0].to_string(), sentence);
        assert_eq!(Scenario::parse(&scenario.to_toml()), Ok(scenario));
    }
}

#[test]
fn a_lie_is_told_with_the_value_that_it_changes() {
    let lie = Move {
        messages: vec!["seal".into()],
        change: Some(Mutation::OlderReference),
        nth: Some(2),
        ..Move::new(MoveKind::Lie, vec![1])
    };
    let sentence =
        "In round 1, p1 lies to the others: in each `seal`, the 2nd reference is an older one.";
    assert_eq!(lie.to_string(), sentence);
}

#[test]
fn a_move_without_sense_is_refused() {
    for (fields, error) in [
        ("do = 'mute', peers = []", "peers: expected 1 to 510 nodes"),
        ("do = 'mute', peers = [5]", "peers: expected different nodes from 0 to 4, got node 5"),
        ("do = 'mute', peers = [1], others = [2, 2]", "others: expected different nodes"),
        ("do = 'mute', peers = [1], others = [1]", "others: expected other nodes"),
        ("do = 'mute', peers = [1], leader = 4", "leader: expected a validator from 0 to 3"),
        ("do = 'mute', peers = [1], round = 0", "round: expected 1 to 1000000000"),
        ("do = 'mute', peers = [1], every = 1000000001", "every: expected 1 to 1000000000"),
        ("do = 'mute', peers = [1], every = 2, leader = 1", "every: expected either this or"),
        ("do = 'mute', peers = [1], every = 2, rounds = 3", "rounds: expected at most 2"),
        ("do = 'split', peers = [0, 1, 2, 3, 4]", "peers: expected one side"),
        ("do = 'split', peers = [1], messages = ['commit']", "messages: expected no such field"),
        ("do = 'restart', peers = [1], rounds = 2", "rounds: expected no such field"),
        ("do = 'delay', peers = [1]", "delay: expected a time above 0"),
        ("do = 'delay', peers = [1], delay = '25 h'", "delay: expected a time above 0"),
        ("do = 'lie', peers = [0]", "do: expected `misbehave` for pbft"),
        ("do = 'mute', peers = [0], nth = 2", "nth: expected no such field"),
        ("do = 'misbehave', peers = [0]", "behaviour: expected one of colluder"),
        ("do = 'misbehave', peers = [0], behaviour = 'twins'", "behaviour: expected one of"),
        ("do = 'misbehave', peers = [1], behaviour = 'slow'", "peers: expected Byzantine"),
    ] {
        let got = parse(fields).expect_err(fields).unplaced().to_string();
        assert!(got.starts_with(&format!("schedule[0].{error}")), "{fields}: {got}");
    }
}

#[test]
fn a_schedule_needs_validators_and_has_a_limit() {
    let scenario = parse("do = 'mute', peers = [1]").expect("it is valid");
    let with = |count| Scenario {
        schedule: vec![scenario.schedule[0].clone(); count],
        ..scenario.clone()
    };
    assert_eq!(with(MOVES_MAX).check(), Ok(()));
    assert!(with(MOVES_MAX + 1).check().is_err());
    let mined = Scenario { chain: Default::default(), adversaries: Vec::new(), ..with(1) };
    let error = mined.check().expect_err("miners have no rounds").to_string();
    assert!(error.starts_with("schedule: expected a chain with validators"), "{error}");
}
