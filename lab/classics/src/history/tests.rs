use synod_machine::Rng;

use super::*;

fn answers(text: &str) -> [&'static str; 4] {
    let word = |(_, answer)| match answer {
        Answer::Yes => "yes",
        Answer::No(_) => "no",
        Answer::Undecided(_) => "undecided",
    };
    History::parse(&text.replace("; ", "\n")).expect("a history").check().map(word)
}

#[test]
fn each_property_is_weaker_than_the_one_before() {
    for (text, expected) in [
        ("a w x 1 0 1; b r x 1 2 3; c r x 1 2 3", ["yes", "yes", "yes", "yes"]),
        // A stale read.
        ("a w x 1 0 1; b r x - 2 3; b r x 1 4 5; a r x 1 4 5", ["no", "yes", "yes", "yes"]),
        // Dekker's: each misses the other's write.
        ("a w x 1 0 1; b w y 1 0 1; a r y - 2 3; b r x - 2 3", ["no", "no", "yes", "undecided"]),
        // The answer is seen, but not its question.
        (
            "a w x 1 0 1; b r x 1 2 3; b w y 1 4 5; c r y 1 6 7; c r x - 8 9",
            ["no", "no", "no", "no"],
        ),
        ("a w x 1 0 1; b w x 2 0 1; a r x 1 2 3; b r x 2 2 3", ["no", "yes", "yes", "no"]),
        // A write without an answer may take effect late.
        ("a w x 1 0 -; a r x - 1 2; b r x 1 8 9", ["yes", "yes", "yes", "undecided"]),
        ("a w x 1 0 -; b r x 1 1 2; b w x 2 3 4; b r x 1 5 6", ["no", "no", "no", "undecided"]),
        ("a w x 1 0 10; a r x - 10 12", ["no", "no", "no", "undecided"]),
        ("a w x 1 0 10; a r x - 12 14; b r x - 12 14", ["no", "no", "no", "no"]),
        ("a r x 7 0 1; b r x 7 0 1", ["no", "no", "no", "no"]),
        ("a r x 1 0 1; a w y 1 2 3; b r y 1 0 1; b w x 1 2 3", ["no", "no", "no", "undecided"]),
    ] {
        assert_eq!(answers(text), expected, "{text}");
    }
}

/// Tries all orders in which `must_precede` is kept.
fn has_order(
    rest: &[&Operation],
    memory: &BTreeMap<&String, &String>,
    must_precede: fn(&Operation, &Operation) -> bool,
) -> bool {
    let can_be_next = |index: usize| {
        let next = rest[index];
        let mut memory = memory.clone();
        memory
            .extend(next.value.as_ref().filter(|_| next.is_write).map(|value| (&next.key, value)));
        !rest.iter().any(|other| must_precede(other, next))
            && memory.get(&next.key).copied() == next.value.as_ref()
            && has_order(&[&rest[..index], &rest[index + 1..]].concat(), &memory, must_precede)
    };
    rest.is_empty() || (0..rest.len()).any(can_be_next)
}

#[test]
fn the_checkers_agree_with_a_search_of_all_orders() {
    let mut kinds = std::collections::BTreeSet::new();
    for seed in 0..5_000 {
        let rng = &mut Rng::new(seed, 0, "history");
        let mut clocks = [0; 3];
        let mut operations = Vec::<Operation>::new();
        for number in 0..7 {
            let process = rng.below(3) as usize;
            let is_write = rng.below(2) == 0;
            let key = ["x", "y"][rng.below(2) as usize].to_owned();
            let begin = clocks[process] + 1 + rng.below(3);
            clocks[process] = begin + rng.below(4);
            let known: Vec<_> = operations
                .iter()
                .filter(|it| it.key == key)
                .map(|it| it.value.clone())
                .chain([None])
                .collect();
            let value = if is_write {
                Some(number.to_string())
            } else {
                rng.pick(&known).cloned().flatten()
            };
            let end =
                if is_write && rng.below(6) == 0 { f64::INFINITY } else { clocks[process] as f64 };
            operations.push(Operation {
                process: process.to_string(),
                is_write,
                key,
                value,
                begin: begin as f64,
                end,
            });
        }
        let all: Vec<&Operation> = operations.iter().collect();
        let is_linearizable = has_order(&all, &BTreeMap::new(), |one, other| one.end < other.begin);
        let is_sequential = has_order(&all, &BTreeMap::new(), |one, other| {
            one.process == other.process && one.end < other.begin
        });
        let history = History::new(operations.clone());
        assert_eq!(
            history.linearizable() == Answer::Yes,
            is_linearizable,
            "seed {seed}: {operations:?}"
        );
        assert_eq!(
            history.search_order() == Answer::Yes,
            is_sequential,
            "seed {seed}: {operations:?}"
        );
        assert!(!is_sequential || history.causal() == Answer::Yes, "seed {seed}: {operations:?}");
        kinds.insert((is_linearizable, is_sequential, history.causal() == Answer::Yes));
    }
    assert_eq!(kinds.len(), 4, "the histories must be of all kinds: {kinds:?}");
}

/// What `clients` busy clients see of true registers, with a clock whose tick is `tick` µs. A call
/// takes 1 to 8 ms.
fn true_history(rng: &mut Rng, [clients, calls, keys]: [u64; 3], tick: u64) -> Vec<Operation> {
    let mut timed = Vec::new();
    for client in 0..clients {
        let mut now = rng.below(1_000);
        for _ in 0..calls {
            let took = 1_000 + rng.below(7_000);
            timed.push((now + rng.below(took), client, now, now + took));
            now += took + 20;
        }
    }
    timed.sort_unstable();
    let mut memory = BTreeMap::new();
    let mut operations = Vec::new();
    for (number, (_, client, begin, end)) in timed.into_iter().enumerate() {
        let key = format!("k{}", rng.below(keys));
        let is_write = rng.below(2) == 0;
        if is_write {
            memory.insert(key.clone(), number.to_string());
        }
        let value = memory.get(&key).cloned();
        let process = format!("c{client}");
        let [begin, end] = [begin, end].map(|time| (time / tick) as f64);
        operations.push(Operation { process, is_write, key, value, begin, end });
    }
    // The order of the lines must not give the answer away.
    operations.sort_by(|one, other| one.process.cmp(&other.process));
    operations
}

#[test]
fn true_histories_in_whole_milliseconds_are_linearizable() {
    for (seed, calls) in (0..20).map(|seed| (seed, 16)).chain([(20, 160), (21, 160)]) {
        let operations = true_history(&mut Rng::new(seed, 0, "history"), [30, calls, 5], 1_000);
        let history = History::new(operations);
        assert!(history.has_ties(), "seed {seed}");
        assert_eq!(history.check()[0].1, Answer::Yes, "seed {seed}");
    }
}

/// Tries all orders that keep the times, and the order in which each process has its operations.
fn has_linearization(chains: &[&[Operation]], memory: &BTreeMap<&String, &String>) -> bool {
    let can_be_next = |index: usize| {
        let Some((next, rest)) = chains[index].split_first() else { return false };
        let mut memory = memory.clone();
        memory
            .extend(next.value.as_ref().filter(|_| next.is_write).map(|value| (&next.key, value)));
        let mut chains = chains.to_vec();
        chains[index] = rest;
        chains.iter().copied().flatten().all(|other| other.end >= next.begin)
            && memory.get(&next.key).copied() == next.value.as_ref()
            && has_linearization(&chains, &memory)
    };
    chains.iter().all(|chain| chain.is_empty()) || (0..chains.len()).any(can_be_next)
}

#[test]
fn with_a_coarse_clock_the_checker_agrees_with_a_search_of_all_orders() {
    let mut found_by_search = [0, 0];
    for seed in 0..2_000 {
        let rng = &mut Rng::new(seed, 0, "history");
        let size = [2 + rng.below(3), 3, 2];
        let tick = 2_000 << rng.below(5);
        let mut operations = true_history(rng, size, tick);
        // Some reads get the value of another operation.
        for _ in 0..rng.below(5) {
            let [read, other] = [(); 2].map(|()| rng.below(operations.len() as u64) as usize);
            if !operations[read].is_write {
                operations[read].key = operations[other].key.clone();
                operations[read].value = operations[other].value.clone();
            }
        }
        let chains: Vec<_> =
            operations.chunk_by(|one, other| one.process == other.process).collect();
        let expected = has_linearization(&chains, &BTreeMap::new());
        let history = History::new(operations.clone());
        let answer = history.linearizable_with_ties(ties::STEPS_MAX);
        assert!(!matches!(answer, Answer::Undecided(_)), "seed {seed}: {operations:?}");
        assert_eq!(answer == Answer::Yes, expected, "seed {seed}: {operations:?}");
        if history.linearizable() == Answer::Yes && history.causal() == Answer::Yes {
            found_by_search[usize::from(expected)] += 1;
        }
    }
    assert!(found_by_search.iter().all(|count| *count > 5), "{found_by_search:?}");
}

#[test]
fn the_search_among_equal_times_has_a_bound() {
    let history = History::parse("a w x 1 0 0\na w y 1 0 0\na r x 1 0 0").expect("a history");
    assert_eq!(history.linearizable_with_ties(100), Answer::Yes);
    let reason = "too many operations share the time 0; use a finer clock";
    assert_eq!(history.linearizable_with_ties(0), Answer::Undecided(reason.to_owned()));
}

#[test]
fn a_search_that_is_too_large_is_undecided() {
    let free = (0..40).map(|process| format!("p{process} w k{process} 1 0 1; "));
    assert_eq!(
        answers(&format!(
            "{}a w x 1 0 1; b w y 1 0 1; a r y - 2 3; b r x - 2 3",
            free.collect::<String>()
        ))[1],
        "undecided"
    );
}

#[test]
fn a_failed_write_has_no_effect_and_one_with_an_unknown_outcome_may_have() {
    let linearizable = |status: &str, read: u8| {
        let text = format!("a w x 1 0 1 ok\na w x 2 2 3 {status}\nb r x {read} 4 5 ok");
        History::parse(&text).expect("a history").check()[0].1.to_string()
    };
    assert_eq!(linearizable("fail", 1), "yes");
    assert_eq!(linearizable("fail", 2), "no: b reads x = 2 at 4, whose write has failed");
    assert_eq!([1, 2].map(|read| linearizable("info", read)), ["yes", "yes"]);
    // The client tries again.
    assert_eq!(answers("a w x 1 0 1 fail; a w x 1 2 3 ok; b r x 1 4 5 ok")[0], "yes");
    // The client goes on within the millisecond.
    assert_eq!(answers("a w x 1 5 5 info; a r x 1 5 6 ok")[0], "yes");
}

#[test]
fn errors_name_the_line_and_the_cause() {
    for (text, expected) in [
        ("", "line 1: no operations"),
        ("a w x 1 0 1\r\nb w x 1 2 3", "line 2: line 1 writes this value, too"),
        (
            "a w x 1 0 5\na r x 1 2 3",
            "line 2: a begins this before its operation of line 1 has ended",
        ),
        (
            &(0..=PROCESSES_MAX)
                .map(|process| format!("p{process} r x - 0 1\n"))
                .collect::<String>(),
            "line 257: a history has at most",
        ),
    ] {
        let error = History::parse(text).expect_err(expected).to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

/// The figures of Tanenbaum and van Steen on sequential and causal consistency.
#[test]
fn histories_from_slides_get_the_answers_of_the_book() {
    for (text, expected) in [
        (
            "P1: W(x)a; P2: W(x)b; P3: R(x)b R(x)a; P4: R(x)b R(x)a",
            ["undecided", "yes", "yes", "undecided"],
        ),
        (
            "P1: W(x)a; P2: W(x)b; P3: R(x)b R(x)a; P4: R(x)a R(x)b",
            ["no", "no", "yes", "undecided"],
        ),
        ("P1: W(x)a; P2: R(x)a W(x)b; P3: R(x)b R(x)a", ["no", "no", "no", "undecided"]),
        // Spaced out, the columns are times.
        ("P1: W(x)a; P2:        R(x)NIL R(x)a", ["no", "yes", "yes", "undecided"]),
        ("P1:          W(x)a; P2: R(x)NIL        R(x)a", ["yes", "yes", "yes", "undecided"]),
    ] {
        assert_eq!(answers(text), expected, "{text}");
    }
}

#[test]
fn the_notations_of_slides_read_alike() {
    let plain = History::parse("P1: W(x)1 R(y)NIL\nP2: R(x)1").expect("a history");
    for text in [
        "P1: w(x,1), r(y)=0\r\n-----\r\nP2: r(x) -> 1  \r\n",
        "# Dekker\nP1: W1(x=1); R1(y)⊥\n\nP2 : read(x):1 # late",
        "P1: W(x)1\nP2:     R(x)1\nP1: R(y)-",
    ] {
        assert_eq!(History::parse(text).expect(text).operations, plain.operations, "{text}");
    }
    for (text, expected) in [
        ("P1: W(x)a\nP2: X(x)a", "line 2: `X(x)a` is not an operation; expected a process"),
        ("P1: W(x)a\n\nR(x)a", "line 3: expected a process and its operations"),
        ("P1: W(x) R(x)a", "line 1: `W(x)` needs a key and a value"),
        ("P1: W(x a R(x)a", "line 1: `W(x` is not an operation"),
        ("P1: W(x)a\nP2: W(x)a", "line 2: line 1 writes this value, too"),
    ] {
        let error = History::parse(text).expect_err(expected).to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn a_diagram_leads_from_each_write_to_its_reads() {
    let history = History::parse("P1: R(x)a\nP2: W(x)a R(y)NIL").expect("a history");
    let expected = "
           P1  P2
        1  │   ●   P2 writes x = a
        2  │◀──┤   P1 reads x = a
        3  │   ●   P2 reads y = nothing";
    assert_eq!(history.diagram().text(80), expected[1..]);
}

#[test]
fn a_shared_indentation_gives_no_times_and_a_title_makes_no_slide() {
    let times = |text| History::parse(text).expect(text).times;
    assert_eq!(times("P1:\tW(x)a W(x)b\nP2:\tR(x)b\n"), Times::Unknown);
    assert_eq!(times("P1: W(x)a\nP2:        R(x)a\n"), Times::Columns);
    let table = "Example: write(x) then read(x)\nprocess,operation,key,value,begin,end\n\
                 alice,write,x,1,0,10\n";
    assert_eq!(times(table), Times::Given);
}

#[test]
fn one_endless_line_of_a_slide_is_refused() {
    let text = format!("P1: {}", "R(x)a,".repeat(OPERATIONS_MAX + 1));
    let error = History::parse(&text).expect_err("too many operations");
    assert!(error.to_string().contains("at most 100000 operations"), "{error}");
}
