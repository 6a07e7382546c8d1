//! Makes a swarm test of the options that `swarm` and `sim replay --swarm` share.

use synod_scenario::Scenario;
use synod_scenario::swarm::{Swarm, SwarmTest};

use crate::cli::engine_args::fields;
use crate::error::CommandError;

/// What the user has chosen for the runs of an engine.
#[derive(Clone, Copy, Debug)]
pub(in crate::cli) struct EngineOptions<'a> {
    pub(in crate::cli) engine: Swarm,
    pub(in crate::cli) gossip: Option<&'a str>,
    pub(in crate::cli) nodes: Option<u32>,
    pub(in crate::cli) params: &'a [(String, String)],
    pub(in crate::cli) switches: Option<u8>,
    pub(in crate::cli) twins: Option<u32>,
}

impl EngineOptions<'_> {
    pub(in crate::cli) fn test(self) -> Result<SwarmTest, CommandError> {
        let mut test = SwarmTest::of_engine(self.engine).with_gossip(self.gossip);
        if let Some(count) = self.switches {
            test = test.with_switches(count);
        }
        if !self.params.is_empty() {
            test = test.with_params(Box::leak(Box::new(fields(self.params))));
        }
        if let Some(count) = self.nodes {
            let (min, max) = self.engine.sizes().into_inner();
            let wrong =
                format!("the swarm runs {} on {min} to {max} nodes, not {count}", self.engine);
            test = test.with_nodes(count).ok_or_else(|| CommandError::usage(wrong))?;
        }
        let Some(twins) = self.twins else { return Ok(test) };
        test.with_twins(twins).ok_or_else(|| {
            CommandError::usage(format!(
                "`--twins {twins}`: expected an engine with validators, and 1 to all but two of \
                 them"
            ))
        })
    }
}

/// The scenario of a seed, unless `--param` does not fit it.
pub(in crate::cli) fn scenario_of(test: SwarmTest, seed: u64) -> Result<Scenario, CommandError> {
    test.try_scenario(seed).map_err(|error| {
        CommandError::usage(format!("`--param` does not fit the network of seed {seed}: {error}"))
    })
}
