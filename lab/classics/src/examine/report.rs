//! [`Report`]: the result of examining a classic.

use serde::Serialize;

use super::CostTable;
use crate::diagram::Diagram;

/// What was claimed, and what was seen.
#[derive(Debug, Serialize)]
pub struct Report {
    /// The classic's name.
    pub name: &'static str,
    /// Its claim.
    pub claim: &'static str,
    /// The options of the run that is shown.
    pub options: String,
    /// What that run has that the claim does not cover.
    pub excluded: Option<&'static str>,
    /// What was seen in it.
    pub seen: String,
    /// The other seeds.
    pub seeds: Sweep,
    /// The result for safety, if the claim has separate parts for safety and liveness.
    pub safety: Option<Part>,
    /// Whether what should happen in the end has happened, if the judge looks at that.
    pub progress: Option<Part>,
    /// The costs.
    pub costs: Vec<CostTable>,
    /// The result of it all.
    pub verdict: Verdict,
    /// Whether the claim is put to the test and holds in the case that must fail, because of what
    /// the user has changed in it.
    pub cured: bool,
    /// Whether seeds or costs are missing, because the caller stopped the runs.
    pub interrupted: bool,
    /// The run that is shown.
    #[serde(skip)]
    pub diagram: Diagram,
}

/// The result of a [`Report`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Verdict {
    /// The claim holds in all runs.
    #[serde(rename = "holds")]
    Holds,
    /// The claim fails in the case that is meant to break it.
    #[serde(rename = "fails as it must")]
    FailsAsItMust,
    /// The claim fails with faults that its model excludes.
    #[serde(rename = "fails, as it may")]
    FailsAsItMay,
    /// The claim fails within its model: the program or the claim is wrong.
    #[serde(rename = "FAILS")]
    Fails,
    /// The claim holds in the case that is meant to break it, and the user has not cured that.
    #[serde(rename = "DOES NOT FAIL")]
    DoesNotFail,
    /// The runs were stopped, and those so far decide nothing.
    #[serde(rename = "interrupted")]
    Interrupted,
    /// No run has put the claim to the test, or one was cut off.
    #[serde(rename = "not tried")]
    NotTried,
}

/// The result for the safety of a claim, or for its liveness.
#[derive(Debug, Serialize)]
pub struct Part {
    /// What it says.
    pub claim: &'static str,
    /// Whether the claim fails if this does.
    pub promised: bool,
    /// The result over the seeds and the run that is shown.
    pub verdict: PartVerdict,
    /// The number of seeds in which it fails.
    pub failed: u64,
    /// The options of the first of these, and what was seen.
    pub first_failure: Option<(String, String)>,
}

/// The result of a [`Part`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum PartVerdict {
    /// It fails in some run.
    #[serde(rename = "fails")]
    Fails,
    /// It holds in all runs, and some have put it to the test.
    #[serde(rename = "holds")]
    Holds,
    /// No run has put it to the test, or one was cut off.
    #[serde(rename = "not tried")]
    NotTried,
}

/// The results of many seeds.
#[derive(Debug, Default, Serialize)]
pub struct Sweep {
    /// The number of runs.
    pub runs: u64,
    /// Those in which nothing has happened that could have violated the claim.
    pub idle: u64,
    /// Those that had too many events to be judged. No seed is run after such a one.
    pub cut_off: u64,
    /// Whether each has drawn its own faults. Otherwise all have those of the run that is shown.
    pub random_faults: bool,
    /// Those in which the claim fails.
    pub failed: u64,
    /// The options of the first of these, and the violation.
    pub first_failure: Option<(String, String)>,
}

impl Verdict {
    /// The verdict in words.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Holds => "holds",
            Self::FailsAsItMust => "fails as it must",
            Self::FailsAsItMay => "fails, as it may",
            Self::Fails => "FAILS",
            Self::DoesNotFail => "DOES NOT FAIL",
            Self::Interrupted => "interrupted",
            Self::NotTried => "not tried",
        }
    }

    /// Whether nothing contradicts theory.
    pub const fn is_expected(self) -> bool {
        !matches!(self, Self::Fails | Self::DoesNotFail)
    }
}
