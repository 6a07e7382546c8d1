//! Tells a [`Diagnosis`] in indented lines.

use std::fmt;

use synod_text::{counted, escape, list};

use super::deadlock::{Deadlock, LastMessage, Validator};
use super::differences::{Difference, HeldValue};
use super::fork::{Block, Branch, Fork};
use super::transcript::{Cause, SentMessage, shortened_to};
use super::votes::MessageGroup;
use super::{Diagnosis, Failure, Note};

/// The text has this many groups of messages for a block. The JSON has all.
const GROUPS_MAX: usize = 6;

/// The opening names this many fields.
const FIELDS_MAX: usize = 4;
/// It cuts their values and the contents of messages, which the details or the JSON have whole.
const OPENING_CHARS_MAX: usize = 140;

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = Vec::from_iter(self.opening().into_iter().chain([self.details()]));
        f.write_str(&parts.join("\n"))
    }
}

impl Diagnosis {
    /// The fields in which the validators differ, and the messages that decided, if any are known.
    pub fn opening(&self) -> Option<String> {
        let mut lines = differences(&self.differences);
        let (heading, groups) = match &self.failure {
            Failure::Deadlock(it) => ("Last messages that some validator never heard:", &it.missed),
            Failure::Fork(it) => ("Last messages that name no block:", &it.other_messages),
        };
        lines.extend((!groups.is_empty()).then(|| heading.to_owned()));
        for it in last_of_each_kind(groups) {
            lines.extend([format!("  {}", group(it)), format!("    {}", cut(&it.contents))]);
        }
        (!lines.is_empty()).then(|| text(&lines))
    }

    /// The branches of the fork, or each validator of the deadlock.
    pub fn details(&self) -> String {
        let mut lines = match &self.failure {
            Failure::Deadlock(it) => deadlock(it),
            Failure::Fork(it) => fork(it),
        };
        if !self.notes.is_empty() {
            lines.push("The validators' last notes:".to_owned());
        }
        for Note { seconds, node, text } in &self.notes {
            lines.push(format!("  {seconds:.3} s, p{node}: {text}"));
        }
        text(&lines)
    }
}

/// The last groups, with so few of one kind that routine messages do not crowd out the others.
fn last_of_each_kind(groups: &[MessageGroup]) -> Vec<&MessageGroup> {
    let mut last: Vec<&MessageGroup> = Vec::new();
    for group in groups.iter().rev() {
        let of_kind = last.iter().filter(|it| it.kind == group.kind).count();
        if last.len() < GROUPS_MAX && of_kind < GROUPS_MAX / 2 {
            last.insert(0, group);
        }
    }
    last
}

fn text(lines: &[String]) -> String {
    Vec::from_iter(lines.iter().map(|line| escape::line(line))).join("\n")
}

fn cut(text: &str) -> String {
    shortened_to(text, OPENING_CHARS_MAX)
}

fn differences(differences: &[Difference]) -> Vec<String> {
    let Some((first, others)) = differences.split_first() else { return Vec::new() };
    let names = Vec::from_iter(others.iter().map(|it| format!("`{}`", it.field)));
    let also = (!names.is_empty()).then(|| format!(", and also in {}", list(&names, "and")));
    let also = also.unwrap_or_default();
    let mut lines = vec![format!("The honest validators differ in `{}`{also}:", first.field)];
    for Difference { field, values } in differences.iter().take(FIELDS_MAX) {
        let held =
            |it: &HeldValue| format!("  {field} of {}: {}", nodes(&it.nodes), cut(&it.value));
        lines.extend(values.iter().map(held));
    }
    lines
}

fn group(group: &MessageGroup) -> String {
    let MessageGroup { seconds, kind, senders, .. } = group;
    format!("{seconds:.3} s, `{kind}` from {}; {}", nodes(senders), receivers(group))
}

fn fork(fork: &Fork) -> Vec<String> {
    let common = fork.common.as_ref().map(|name| format!(", from their common block {name}"));
    let mut lines = vec![format!("The two branches{}:", common.unwrap_or_default())];
    lines.push("  A validator also hears itself. Messages still under way are not heard.".into());
    lines.push("  A lost message counts as heard if it arrives when it is sent again.".into());
    for (branch, number) in fork.branches.iter().zip(1..) {
        lines.push(format!("  Branch {number}:"));
        lines.extend(branch.blocks.iter().flat_map(block));
        lines.push(commit(branch));
        lines.extend(branch.reason.iter().map(|it| format!("    Its engine's reason: {it}.")));
    }
    lines
}

fn block(block: &Block) -> Vec<String> {
    let mut title = format!("    Block {}", block.name);
    title.extend(block.round.map(|round| format!(" of round {round}")));
    title.extend(block.leader.map(|leader| format!(", led by p{leader}")));
    if !block.parents.is_empty() {
        title += &format!(", on {}", list(&block.parents, "and"));
    }
    if !block.signers.is_empty() {
        title += &format!(", certified by {}", nodes(&block.signers));
    }
    let mut lines = vec![title];
    for it in block.messages.iter().take(GROUPS_MAX) {
        lines.extend([format!("      {}", group(it)), format!("        {}", it.contents)]);
    }
    if block.messages.len() > GROUPS_MAX {
        let more = counted(block.messages.len() - GROUPS_MAX, "later message");
        lines.push(format!("      and {more}, which `--json` lists"));
    }
    lines
}

fn receivers(group: &MessageGroup) -> String {
    if group.received.is_empty() {
        return "heard by no other node".to_owned();
    }
    if group.senders.len() == 1 {
        return format!("heard by {}", nodes(group.received.keys()));
    }
    let counts = group
        .received
        .iter()
        .map(|(node, from)| format!("p{node} hears {}", counted(from.len(), "other")));
    Vec::from_iter(counts).join(", ")
}

fn commit(branch: &Branch) -> String {
    let Branch { committed, node, seconds, .. } = branch;
    let cause = match &branch.cause {
        Cause::Command => "on a command of its host".to_owned(),
        Cause::Connection => "when a connection opens or closes".to_owned(),
        Cause::Message(SentMessage { from, kind, contents, .. }) => {
            format!("on `{kind}` from p{from}: {contents}")
        }
        Cause::Timer => "on a timer".to_owned(),
    };
    format!("    At {seconds:.3} s, p{node} commits {committed} {cause}")
}

fn deadlock(deadlock: &Deadlock) -> Vec<String> {
    let Deadlock { since_seconds, seconds, validators, .. } = deadlock;
    let heading =
        format!("The validators at {seconds:.3} s, with a block due since {since_seconds:.3} s:");
    [heading].into_iter().chain(validators.iter().flat_map(validator)).collect()
}

fn validator(validator: &Validator) -> Vec<String> {
    let faulty = if validator.is_faulty { " (faulty)" } else { "" };
    let state = if validator.is_up { "is running" } else { "went down" };
    let mut title = format!("  p{}{faulty} {state}", validator.node);
    title.extend(validator.round.map(|round| format!(" in its round {round}")));
    title.extend(validator.leader.map(|leader| format!(", led by p{leader}")));
    let mut lines = vec![title];
    lines.extend(validator.state.iter().map(|(name, value)| format!("    {name}: {value}")));
    for tally in &validator.tallies {
        lines.push(format!("    {}: {} of {}", tally.name, tally.voters.len(), tally.needed));
    }
    for LastMessage { seconds, kind, contents } in &validator.sent {
        lines.push(format!("    last sent `{kind}` at {seconds:.3} s: {contents}"));
    }
    lines
}

fn nodes<'a>(numbers: impl IntoIterator<Item = &'a u32>) -> String {
    list(&Vec::from_iter(numbers.into_iter().map(|number| format!("p{number}"))), "and")
}
