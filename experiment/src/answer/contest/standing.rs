//! Where the rivals stand in one metric and one setting.

use crate::summary::Axis;
use crate::words;

/// The rivals of a setting, each in one of four groups. Within a group, the best mean comes first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::answer) struct Standing<'a> {
    /// The rival with the best mean, and those that have the same value in every run. No other has
    /// a better mean. They have won only if none is `undecided`.
    pub(in crate::answer) leaders: Vec<&'a String>,
    /// The other rivals that no test has put behind any: the runs do not decide about them.
    pub(in crate::answer) undecided: Vec<&'a String>,
    /// The rivals that are worse than another by more than chance explains.
    pub(in crate::answer) beaten: Vec<&'a String>,
    /// The rivals whose cell has no value of the metric, for example because its runs failed.
    pub(in crate::answer) unmeasured: Vec<&'a String>,
    /// How many of the `undecided` have a better mean than all that are beaten.
    pub(in crate::answer) contenders: usize,
}

impl Standing<'_> {
    /// Whether the leaders have won.
    pub(in crate::answer) fn is_decided(&self) -> bool {
        self.undecided.is_empty()
    }

    /// The standing as a clause, such as `pbft is best`. `None` if fewer than two rivals have a
    /// value.
    pub(in crate::answer) fn clause(&self, axis: &Axis) -> Option<String> {
        // In the order of the axis, settings that differ only by chance have the same clause.
        let names = |rivals: &[&String]| {
            let labels = axis.values.iter().filter(|label| rivals.contains(label));
            words::rivals(axis, &labels.collect::<Vec<_>>())
        };
        let leaders = names(&self.leaders);
        let undecided = names(&self.undecided);
        let is_alone = self.leaders.len() == 1;
        Some(match (self.is_decided(), self.beaten.is_empty()) {
            (true, true) if self.leaders.len() < 2 => return None,
            (true, true) => format!("{leaders} are equal"),
            (true, false) if is_alone => format!("{leaders} is best"),
            (true, false) => format!("{leaders} share the lead"),
            (false, true) => "undecided".to_owned(),
            (false, false) if self.contenders > 0 => {
                let (contenders, others) = self.undecided.split_at(self.contenders);
                let group = names(&[&self.leaders[..], contenders].concat());
                match others {
                    [] => format!("{group} lead (undecided among them)"),
                    _ => {
                        format!("{group} lead (undecided among them and against {})", names(others))
                    }
                }
            }
            (false, false) if is_alone => {
                format!("{leaders} is ahead but undecided against {undecided}")
            }
            (false, false) => format!("{leaders} are ahead but undecided against {undecided}"),
        })
    }
}

/// An estimate of runs in words, rounded up to two digits: `about 40 runs`.
pub(in crate::answer) fn about_runs(runs: u64) -> String {
    if runs > RUNS_NAMED_MAX {
        return format!("more than {RUNS_NAMED_MAX} runs");
    }
    let step = 10_u64.pow(runs.max(10).ilog10() - 1);
    format!("about {} runs", runs.next_multiple_of(step))
}

/// A greater estimate says only that the difference is tiny.
const RUNS_NAMED_MAX: u64 = 100_000;
