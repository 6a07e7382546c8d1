//! The text of double spends on a whole network. The first attempt is told step by step while it
//! runs. Of several, each then gets a row when it ends.

use comfy_table::{Cell, Color};
use synod_localnet::attack::{AttackProgress, DoubleSpendReport, DoubleSpendRun};
use synod_scenario::attack::script::{Outcome, coins};

use crate::cli::attack::story::Story;
use crate::cli::attack::{marked, page, status_table};
use crate::cli::layout::wrap;
use crate::shell::{Shell, format_number, render};

/// Prints all of a report but its [`ending`].
pub(super) struct Narrator {
    shell: Shell,
    story: Story,
    /// The report without attempts.
    plan: Option<DoubleSpendReport>,
    is_first: bool,
}

impl Narrator {
    pub(super) fn new(shell: Shell, tries: u64) -> Self {
        let bar = if tries == 1 { shell.spinner("attacking") } else { shell.bar(tries) };
        Self { shell, story: Story::new(shell, bar), plan: None, is_first: true }
    }

    pub(super) fn show(&mut self, progress: AttackProgress<'_>) {
        let story = &self.story;
        match progress {
            AttackProgress::Begun(plan) => {
                story.line(&format!("{}\n", wrap(self.shell, &plan.needs)));
                story.line(&format!("{}\n", wrap(self.shell, &plan.setting)));
                self.plan = Some(plan.clone());
            }
            AttackProgress::Blocks(_) => {}
            AttackProgress::Event(event) if self.is_first => story.event(event),
            AttackProgress::Event(event) => story.bar.set_message(event.what.clone()),
            AttackProgress::Run(run) => self.end_attempt(run),
            AttackProgress::Step(text) if self.is_first => story.preparation(text),
            AttackProgress::Step(text) => story.bar.set_message(text.to_owned()),
        }
    }

    fn end_attempt(&mut self, run: &DoubleSpendRun) {
        let plan = self.plan.as_ref().expect("an attack begins before its attempts");
        let [head, row] = table_lines(self.shell, run);
        let has_table = plan.tries > 1 || run.costs.blocks > 0;
        if self.is_first {
            let statuses =
                status_table(self.shell, &run.pair_statuses, &plan.corrupted_peers, &run.halted);
            self.story.line(&format!("\n{statuses}"));
            if has_table {
                self.story.line(&format!("\n{head}"));
            }
        }
        if has_table {
            self.story.line(&row);
        }
        self.story.bar.inc(1);
        self.is_first = false;
    }
}

/// What follows the last attempt.
pub(super) fn ending(shell: Shell, report: &DoubleSpendReport) -> String {
    let mut conclusion = match report.undone {
        0 => "The merchant has lost nothing.".to_owned(),
        _ => format!("The merchant has lost {}.", coins(report.lost)),
    };
    if report.runs.len() > 1 || report.expected.is_some_and(|it| it > 0.0 && it < 1.0) {
        conclusion += &format!(" {}.", page::summary(report));
    }
    if report.is_on_copy {
        conclusion += " The attack ran on a copy; your network is as it was.";
    }
    format!("\n{}", wrap(shell, &marked(&conclusion, report.is_complete)))
}

/// The head of the attempts' table, and the row of one. Rows are printed one by one, so each column
/// has room for any value.
fn table_lines(shell: Shell, run: &DoubleSpendRun) -> [String; 2] {
    let costs = &run.costs;
    let end_ms = run.timeline.last().map_or(0, |event| event.at_ms);
    let color = if run.outcome == Outcome::Undone { Color::Red } else { Color::Green };
    let columns = [
        ("#ATTACK", Cell::new(run.number)),
        ("OUTCOME      ", shell.cell(run.outcome.name(), color)),
        ("#REORG DEPTH", Cell::new(run.reorganisation)),
        ("#SECRET BLOCKS", Cell::new(costs.blocks)),
        ("#     HASHES", Cell::new(costs.hashes)),
        ("#  JOULES", Cell::new(format_number(costs.joules))),
        ("#STAKE LOST", Cell::new(costs.stake)),
        ("#      MS", Cell::new(end_ms)),
    ];
    let (head, row): (Vec<&str>, Vec<Cell>) = columns.into_iter().unzip();
    let mut table = shell.table(&head);
    table.add_row(row);
    let text = render(&table);
    let (head, row) = text.split_once('\n').expect("the table has a head and a row");
    [head.to_owned(), row.to_owned()]
}
