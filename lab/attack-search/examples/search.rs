//! `search ENGINE GOAL TRIES [SEED]` searches for an attack on four validators, and prints the
//! findings as JSON. `synod attack search` has more options; this example needs no network code and
//! builds faster.

use synod_attack_search::{Search, network};
use synod_scenario::Watch;
use synod_scenario::checked_run::{RunOptions, examine};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [engine, goal, tries, seed @ ..] = &arguments[..] else {
        return Err("usage: search ENGINE GOAL TRIES [SEED]".into());
    };
    synod_engines::register_all();
    // The findings have the failed assertions.
    std::panic::set_hook(Box::new(|_| ()));
    let goal = goal.parse()?;
    let mut search = Search::new(network(goal, engine, 4)?, goal);
    search.tries = tries.parse()?;
    search.seed = seed.first().map_or(Ok(1), |seed| seed.parse())?;
    let findings = search.run(&mut |_| Watch::GoOn)?;
    let mut json = serde_json::to_value(&findings)?;
    if let Some(attack) = findings.attack {
        let scenario = synod_scenario::Scenario::parse(&attack.scenario.to_toml())?;
        let plan = scenario.draw_in(scenario.seed, &search.folder)?;
        let options = RunOptions { checks: scenario.checks, ..RunOptions::default() };
        let replayed = examine(plan, &options, |_| Watch::GoOn);
        json["replay_fails_with"] = replayed.broken.map(|broken| broken.reason).into();
    }
    println!("{json:#}");
    Ok(())
}
