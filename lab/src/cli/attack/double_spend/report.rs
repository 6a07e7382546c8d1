//! The text of double spends on a whole network. The first attempt is told step by step while it
//! runs. Of several, each then gets a row when it ends.

use comfy_table::{Cell, Color, Table};
use synod_attacks::script::{Outcome, PaymentStatus, Share, coins};
use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_localnet::attack::{AttackBalance, AttackProgress, DoubleSpendReport, DoubleSpendRun};
use synod_text::counted;

use crate::cli::attack::story::Story;
use crate::cli::attack::{marked, status_table};
use crate::cli::layout::wrap;
use crate::shell::{Shell, format_number, render};
use crate::units::{format_count, signed_coins};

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
        let table = render(&attempts_table(self.shell, plan, std::slice::from_ref(run)));
        let (head, row) = table.split_once('\n').expect("the table has a head and a row");
        let has_table = plan.tries > 1 || plan.makes_blocks_as.is_some();
        if self.is_first {
            let statuses =
                status_table(self.shell, &run.pair_statuses, &plan.corrupted_peers, &run.halted);
            let statuses = render(&statuses);
            self.story.line(&format!("\n{statuses}"));
            let mut all = run.pair_statuses.iter().flat_map(|it| [&it.payment, &it.rival]);
            if all.any(|status| matches!(status, PaymentStatus::Unknown)) {
                self.story.line("`unknown`: the node has no record of that transaction.");
            }
            if has_table {
                self.story.line(&format!("\n{head}"));
            }
        }
        if has_table {
            self.story.line(row);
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
    if let Some(sentence) = measured_share(report) {
        conclusion += &format!(" {sentence}");
    }
    match (report.tried, report.expected) {
        (2.., _) => conclusion += &format!(" {}.", summary(report)),
        (1, Some(chance)) if !report.forks_final_blocks && report.undone == 0 && chance > 0.5 => {
            conclusion += " The attacker had bad luck, or too little time; try again, or with a \
                           larger `--share` or `--timeout`.";
        }
        (1, Some(chance)) if report.undone == 1 && chance < 0.5 => {
            conclusion += " The attacker was lucky; `--runs 20` shows how often it is.";
        }
        _ => {}
    }
    // The story of the first attempt has told its reason.
    if report.runs.iter().skip(1).any(|run| run.outcome == Outcome::Undelivered) {
        conclusion += " `not delivered` means that the payment lost, or the attacker stopped, \
                       before the merchant had its confirmations. With `--json`, each attack's \
                       `timeline` has the reason.";
    }
    if report.is_on_copy {
        conclusion += " The attack ran on a copy; your network is as it was.";
    }
    let paragraphs = [marked(&conclusion, report.is_complete), balance(report)];
    format!("\n{}", paragraphs.map(|text| wrap(shell, &text)).join("\n\n"))
}

/// Summarises several attempts in a sentence.
pub(super) fn summary(report: &DoubleSpendReport) -> String {
    let expected = report
        .expected
        .map_or_else(String::new, |expected| format!("; theory: {}", format_number(expected)));
    format!(
        "{} of {} attacks reversed a payment after the delivery: success probability {} to {} \
         (95 % confidence){expected}",
        report.undone,
        report.tried,
        format_number(report.probability_low),
        format_number(report.probability_high),
    )
}

/// Says what the attacker has stolen, forfeited and gained.
pub(super) fn balance(report: &DoubleSpendReport) -> String {
    let AttackBalance { stolen, forfeited_blocks, forfeited, slashed } = report.balance;
    let forfeit = match forfeited_blocks {
        0 => "no reward forfeited".to_owned(),
        blocks => format!("{} forfeited with {}", coins(forfeited), counted(blocks, "stale block")),
    };
    let slashing = match slashed {
        Amount::ZERO => "no stake slashed".to_owned(),
        slashed => format!("{} of stake slashed", coins(slashed)),
    };
    let gain = report.balance.gain();
    let result = if gain < 0 { "lost" } else { "gained" };
    let mut text = format!(
        "Balance: {} stolen, {forfeit}, and {slashing}. The attacker has {result} {}.",
        coins(stolen),
        coins(Amount(gain.unsigned_abs()))
    );
    if report.has_validators {
        text += " Where validators make the blocks, an attack forfeits no reward, so a success pays \
                 at any amount. synod slashes no validator, although real chains such as Ethereum \
                 slash those that vote twice.";
    }
    text
}

/// Says which share the attacker has had. Validators that had their votes need no mention.
pub(super) fn measured_share(report: &DoubleSpendReport) -> Option<String> {
    let share = report.measured.filter(|it| report.makes_blocks_as.is_some() || it.differs())?;
    let share = share.text();
    Some(match (report.tried, report.expected.map(format_number)) {
        (2.., _) => format!("On average, the attacker had {share}."),
        (_, Some(chance)) => {
            format!("The attacker had {share}; theory gives that a chance of {chance}.")
        }
        (_, None) => format!("The attacker had {share}."),
    })
}

/// A row for each attempt.
pub(super) fn csv(report: &DoubleSpendReport) -> String {
    let header = ["attack", "outcome", "reorganisation", "stolen", "forfeited", "slashed", "gain"];
    let row = |run: &DoubleSpendRun| {
        // Scripts read this value, so it is the same as in JSON.
        let outcome = if run.outcome == Outcome::Undone { "undone" } else { run.outcome.name() };
        vec![
            run.number.to_string(),
            outcome.to_owned(),
            run.reorganisation.to_string(),
            run.balance.stolen.to_string(),
            run.balance.forfeited.to_string(),
            run.balance.slashed.to_string(),
            signed_coins(run.balance.gain()),
        ]
    };
    synod_text::csv(header.map(str::to_owned).into(), report.runs.iter().map(row))
}

/// Names the attempt whose share was furthest from the wish, if any differs.
pub(super) fn share_warning(report: &DoubleSpendReport) -> Option<String> {
    let shares = report.runs.iter().filter_map(|run| run.measured);
    let differing: Vec<Share> = shares.filter(Share::differs).collect();
    let distance = |share: &Share| (share.measured - share.asked).abs();
    let warning = differing.iter().max_by(|a, b| distance(a).total_cmp(&distance(b)))?.warning()?;
    Some(match report.tried {
        1 => warning,
        tried => format!(
            "the share differed in {} of {tried} attacks; at worst, {warning}",
            differing.len()
        ),
    })
}

/// The table of some attempts, of which there must be one.
pub(super) fn attempts_table(
    shell: Shell,
    plan: &DoubleSpendReport,
    runs: &[DoubleSpendRun],
) -> Table {
    let columns = |run| -> (Vec<&str>, Vec<Cell>) { columns(shell, plan, run).into_iter().unzip() };
    let mut table = shell.table(&columns(&runs[0]).0);
    table.add_rows(runs.iter().map(|run| columns(run).1));
    table
}

/// The headings of the attempts' table, with the cells of one. Rows are printed one by one, so each
/// column has room for any value. Columns that mean nothing for this attack are left out.
fn columns(
    shell: Shell,
    plan: &DoubleSpendReport,
    run: &DoubleSpendRun,
) -> Vec<(&'static str, Cell)> {
    let costs = &run.costs;
    let seconds = run.timeline.last().map_or(0, |event| event.at_ms) as f64 / 1_000.0;
    let color = if run.outcome == Outcome::Undone { Color::Red } else { Color::Green };
    let mut columns = Vec::new();
    if plan.tries > 1 {
        columns.push(("#ATTACK", Cell::new(run.number)));
    }
    columns.push(("OUTCOME      ", shell.cell(run.outcome.name(), color)));
    if !plan.forks_final_blocks {
        columns.push(("#REORG DEPTH", Cell::new(run.reorganisation)));
    }
    if plan.makes_blocks_as.is_some() {
        let share = run.measured.map_or_else(|| "-".to_owned(), |it| format!("{:.3}", it.measured));
        columns.push(("#SHARE", Cell::new(share)));
        columns.push(("#ATTACKER BLOCKS", Cell::new(costs.blocks)));
    }
    if plan.makes_blocks_as == Some(Makers::Miners) {
        columns.push(("# HASHES", Cell::new(format_count(costs.hashes as f64))));
        columns.push(("#  JOULES", Cell::new(format_number(costs.joules))));
    }
    if plan.makes_blocks_as == Some(Makers::Stakers) {
        columns.push(("#STAKE LOST", Cell::new(costs.stake)));
    }
    if plan.tries > 1 {
        columns.push(("#          GAIN", Cell::new(signed_coins(run.balance.gain()))));
    }
    columns.push(("#SECONDS", Cell::new(format!("{seconds:.1}"))));
    columns
}
