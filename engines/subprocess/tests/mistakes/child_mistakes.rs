//! Protocols with mistakes, and commands that are no protocols.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use synod_scenario::Watch;
use synod_scenario::swarm::EVENT_BUDGET;
use synod_subprocess::{Example, load};

use crate::common::{edited, first_failure, load_source, plan};

/// The first line of the template's `advance`.
const ADVANCE: &str = "self.set_round(self.round)";

#[test]
fn the_swarm_finds_a_protocol_that_saves_nothing() {
    let source =
        Example::JOLTEON.renamed("forgetful", "Forgetful").replace("self.persist()", "pass");
    let name = load_source("forgetful", &source).expect("it loads").name();
    let failure = first_failure(name, 0..200, EVENT_BUDGET).expect("a seed fails");
    println!("{failure}");
    assert!(failure.contains("unsafe"), "{failure}");
}

#[test]
fn mistakes_in_a_run_are_explained() {
    let mistakes = BTreeMap::from([
        ("1 / (3 - self.round)", "in advance\n"),
        ("__import__('time').time()", "not deterministic: it reads the clock"),
        ("Baton.g = getattr(Baton, 'g', 0) + 1; self.save(Baton.g)", "not deterministic: two"),
        ("self.save(__import__('random').getrandbits(60))", "not deterministic: two"),
        ("__import__('os')._exit(3)", "ended without an answer (exit status: 3)"),
        ("print('x' * 5_000_000)", "longer than 4 MiB"),
        ("self._link.act('dance', 1)", "unknown variant `dance`"),
        ("self.save(0.5)", "cannot send or save 0.5"),
        ("self.send(self.me, 'vote', self.sign(GENESIS))", "10000 steps without waiting"),
        ("self.propose(9, [Ref(8, 0, '1' * 64)])", "a parent that is not available"),
        ("self.save(Signed(1, (9,), (None,)))", "cannot sign for validator 9"),
        ("breakpoint()", "only in `synod sim replay --debug`"),
    ]);
    for (index, (mistake, explanation)) in mistakes.into_iter().enumerate() {
        let reason = failure_with(&format!("mistake-{index}"), mistake);
        assert!(reason.contains(explanation), "{mistake}: {reason}");
        assert!(reason.contains(&format!("`mistake-{index}` failed in validator ")), "{reason}");
    }
}

#[test]
fn a_variable_may_not_hide_one_of_the_library() {
    let protocol = edited("hiding", &[("self.complaints", "self.timeouts")]).expect("it loads");
    let broken = synod_scenario::run(plan(protocol.name(), ""), None, |_| Watch::GoOn).err();
    assert!(broken.is_some_and(|it| it.reason.contains("`self.timeouts` is the library's")));
}

#[test]
fn a_child_that_hangs_is_ended_with_its_own_children() {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("sleeper.pid");
    let hang = format!(
        "p = __import__('subprocess').Popen(['sleep', '600']); \
         print(p.pid, file=open({path:?}, 'w'), flush=True); p.wait()"
    );
    assert!(failure_with("hanging", &hang).contains("has not answered for 30 s"));
    let pid = fs::read_to_string(path).expect("the child has written it");
    let is_alive = || {
        let ps = std::process::Command::new("ps").args(["-o", "stat=", "-p", pid.trim()]).output();
        !matches!(ps.expect("`ps` runs").stdout.trim_ascii(), [] | [b'Z', ..])
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    while is_alive() {
        assert!(Instant::now() < deadline, "the process {pid} is left");
    }
}

#[test]
fn a_command_that_gives_no_protocol_is_refused_with_the_reason() {
    synod_engines::register_all();
    let answering = |line: &str| load(&format!("sh -c 'read line; echo \"$0\"' '{line}'"));
    for (result, reason) in [
        (load(""), "the command is empty"),
        (load("missing.py"), "there is no such file"),
        (load("./missing"), "cannot start `./missing`"),
        (load("protocols.baton:Baton"), "name a Python file"),
        (answering("hello"), "`hello` is not JSON"),
        (answering(r#"{"version": 2}"#), "version 2 of the lines"),
        (load_source("empty", ""), "one subclass of `Chain` or `Dag`"),
        (load_source("broken", "def"), "SyntaxError"),
        (edited("jolteon", &[]), "its name `jolteon` is taken"),
        (edited("Capital", &[]), "lower-case letters"),
        (
            edited("half", &[("    votes = (", "    quorum_above = (2, 5)\n    votes = (")]),
            "is 2/5",
        ),
        (edited("voteless", &[("def on_vote", "def vote")]), "`votes` has `vote`"),
    ] {
        let error = result.expect_err(reason).to_string();
        assert!(error.contains(reason), "{error}");
    }
}

/// Why a run fails if the template runs this statement in each step.
fn failure_with(name: &str, statement: &str) -> String {
    let protocol = edited(name, &[(ADVANCE, &format!("{ADVANCE}; {statement}"))]);
    let plan = plan(protocol.expect("it loads").name(), "");
    synod_scenario::run(plan, None, |_| Watch::GoOn).err().expect(statement).reason
}
