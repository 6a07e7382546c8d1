//! The figures of each era, and which metrics a whole run has if it switches its consensus.

use serde::{Deserialize, Serialize};

use super::{ChainMetric, Figures, MetricId};

/// The figures of one era of a run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EraFigures {
    /// The era.
    #[serde(flatten)]
    pub span: EraSpan,
    /// The number of its transactions that were pending at its end. Its latencies leave them out.
    pub carried_over: u64,
    /// Its figures.
    #[serde(flatten)]
    pub figures: Figures,
}

/// The part of an era that lies within a window, as reports have it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EraSpan {
    /// Its number on the chain, from 1.
    pub era: u32,
    /// The name of its engine.
    pub engine: String,
    /// Its start, in seconds of the run.
    pub from_seconds: f64,
    /// Its end, in seconds of the run.
    pub until_seconds: f64,
    /// The length of the pause that ends at its start.
    pub pause_seconds: f64,
}

impl EraFigures {
    /// An era's figures, without those that describe a whole run.
    pub fn new(span: EraSpan, carried_over: usize, mut figures: Figures) -> Self {
        for metric in OF_WHOLE_RUNS {
            figures.by_metric.remove(&metric.into());
        }
        Self { span, carried_over: carried_over as u64, figures }
    }
}

impl Figures {
    /// The figures of each era within the window. There are none in a run without a switch.
    pub fn eras(&self) -> &[EraFigures] {
        &self.eras
    }

    /// Adds the figures of the eras. The whole run keeps those that need one engine only if its
    /// window has a single era.
    pub fn set_eras(&mut self, eras: Vec<EraFigures>) {
        for id in OF_ONE_ENGINE.iter().copied().map(MetricId::from) {
            let Some(figure) = self.by_metric.get_mut(&id) else { continue };
            match &eras[..] {
                [] => {}
                [only] if only.figures.by_metric.contains_key(&id) => {
                    *figure = only.figures.get(id);
                }
                _ => *figure = Err("it belongs to one engine, and the run has several eras"),
            }
        }
        self.eras = eras;
    }
}

/// These are not counted by time.
const OF_WHOLE_RUNS: [ChainMetric; 7] = [
    ChainMetric::CatchUpBytes,
    ChainMetric::CatchUpTime,
    ChainMetric::MemoryPeak,
    ChainMetric::RecoveryTime,
    ChainMetric::RefusedShare,
    ChainMetric::ReorganisationDepth,
    ChainMetric::RewardDistance,
];

/// The formulas of these ask for the engine, or for the kinds of its messages.
const OF_ONE_ENGINE: &[ChainMetric] = &[
    ChainMetric::AcceptShare,
    ChainMetric::AgreeShare,
    ChainMetric::BlockBytes,
    ChainMetric::BlockMessages,
    ChainMetric::BlocksPerSecond,
    ChainMetric::BondInterest,
    ChainMetric::CapitalHeld,
    ChainMetric::CertificateDelay,
    ChainMetric::ConfirmShare,
    ChainMetric::ConsensusBytes,
    ChainMetric::ConsensusBytesPerRound,
    ChainMetric::ConsensusMessages,
    ChainMetric::ConsensusMessagesPerRound,
    ChainMetric::FirstCommitLatencyMean,
    ChainMetric::HashesPerPayment,
    ChainMetric::HonestStaleRateTheory,
    ChainMetric::JoulesPerPayment,
    ChainMetric::LatencyTheory,
    ChainMetric::MessagesToDecide,
    ChainMetric::MessagesToDecideTheory,
    ChainMetric::MiningCost,
    ChainMetric::MiningEnergy,
    ChainMetric::ResourceCost,
    ChainMetric::RewardDistance,
    ChainMetric::SafetyTime,
    ChainMetric::SafetyTimePreMining,
    ChainMetric::StakeInterest,
    ChainMetric::UpkeepBytes,
    ChainMetric::UpkeepMessages,
    ChainMetric::VotesPerBlock,
    ChainMetric::WaitShare,
];
