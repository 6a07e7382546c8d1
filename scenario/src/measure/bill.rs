//! The cost of a year: what a run has measured, at assumed prices.

use synod_consensus::engine::{EngineType, Makers};
use synod_machine::PeerId;

use super::formulas::Run;
use crate::metrics::Figure;
use crate::security::{Security, ServerUsage};

/// A run that has prices.
pub(super) struct Bill<'a> {
    run: &'a Run<'a>,
    prices: Security,
}

/// What makes an attack dear.
#[derive(PartialEq)]
enum Collateral {
    Machines,
    /// The validators are chosen, and weigh the same.
    Nothing,
    Stake,
}

impl<'a> Bill<'a> {
    pub(super) fn of(run: &'a Run<'a>) -> Option<Self> {
        Some(Self { run, prices: run.assumed.security? })
    }

    pub(super) fn resources(&self) -> Figure {
        let is_mined = self.collateral() == Collateral::Machines;
        Ok(self.servers()? + if is_mined { self.mining()? } else { 0.0 })
    }

    /// The cost of all nodes but those that are still absent.
    pub(super) fn servers(&self) -> Figure {
        let Run { log, plan, .. } = self.run;
        self.run.blocks()?;
        let seconds = log.seconds();
        let sent_per_second = log.total_sent().bytes as f64 / seconds;
        let mut usage = ServerUsage { cores: 0.0, sent_per_second, stored_per_second: 0.0 };
        for (node, peer) in log.nodes.iter().zip((0..).map(PeerId)) {
            let is_idle = node.sent.messages == 0 && node.cpu_seconds.is_none_or(|it| it == 0.0);
            if is_idle && plan.absent.contains(&peer) {
                continue;
            }
            usage.cores += (node.cpu_seconds.unwrap_or_default() / seconds).max(1.0);
            if plan.is_full(peer) {
                usage.stored_per_second += self.run.chain_bytes() as f64 / seconds;
            }
        }
        Ok(self.prices.server_cost(usage))
    }

    pub(super) fn mining(&self) -> Figure {
        Ok(self.prices.mining_cost(self.machines()?, self.run.assumed.energy.joules_per_hash))
    }

    pub(super) fn mining_energy(&self) -> Figure {
        Ok(self.prices.mining_energy(self.machines()?, self.run.assumed.energy.joules_per_hash))
    }

    pub(super) fn hash_rate(&self) -> Figure {
        Ok(self.prices.hash_rate(self.machines()?))
    }

    pub(super) fn capital_held(&self) -> Figure {
        let needed = self.needed()?;
        if self.collateral() == Collateral::Nothing { Err(NO_STAKE) } else { Ok(needed) }
    }

    pub(super) fn stake_interest(&self) -> Figure {
        let held = self.capital_held()?;
        if self.collateral() == Collateral::Stake {
            Ok(held * self.prices.interest)
        } else {
            Err(NO_STAKE)
        }
    }

    pub(super) fn bond_interest(&self) -> Figure {
        if self.collateral() != Collateral::Nothing {
            return Err("the engine is already secured by machines or stake");
        }
        Ok(self.needed()? * self.prices.interest)
    }

    /// The worth of the miners' machines.
    fn machines(&self) -> Figure {
        if self.collateral() == Collateral::Machines {
            self.needed()
        } else {
            Err("the engine has no miners")
        }
    }

    /// The capital that the chain must hold.
    fn needed(&self) -> Figure {
        self.prices.held(self.run.plan.chain.about(), self.run.log.stale_rate()?)
    }

    fn collateral(&self) -> Collateral {
        let about = self.run.plan.chain.about();
        match about.makers() {
            Makers::Miners => Collateral::Machines,
            Makers::Stakers => Collateral::Stake,
            _ if EngineType::find(about.name).is_some_and(EngineType::weighs_stakes) => {
                Collateral::Stake
            }
            _ => Collateral::Nothing,
        }
    }
}

const NO_STAKE: &str = "the engine weighs no stake";
