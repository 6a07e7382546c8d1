//! Runs one scenario and prints its results as JSON: `synod-scenario FILE [SEED]`. Tests use it to
//! compare the results of two processes. Unlike `synod sim`, this program is built without the
//! network code.

use std::error::Error;
use std::path::Path;
use std::process::ExitCode;

use synod_machine::text;
use synod_scenario::checked_run::{RunOptions, examine};
use synod_scenario::{Scenario, Watch};

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let path = arguments.next().ok_or("usage: synod-scenario FILE [SEED]")?;
    let scenario = Scenario::parse(&text::decode(&std::fs::read(&path)?)?)?;
    let seed = arguments.next().map_or(Ok(scenario.seed), |seed| seed.parse())?;
    let folder = Path::new(&path).parent().unwrap_or(Path::new(""));
    let plan = scenario.draw_in(seed, folder)?;
    let options = RunOptions { checks: scenario.checks.clone(), ..RunOptions::default() };
    let run = examine(plan, &options, |_| Watch::GoOn);
    println!("{}", serde_json::to_string_pretty(&run.outcome)?);
    if let Some(broken) = run.broken {
        eprintln!("FAILED scenario={path} seed={seed} {broken}");
        // The exit code with which `synod` reports a failed check.
        return Ok(ExitCode::from(5));
    }
    Ok(ExitCode::SUCCESS)
}
