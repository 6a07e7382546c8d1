//! Export of a trace to ShiViz (<https://bestchai.bitbucket.io/shiviz/>), which draws space-time
//! diagrams from vector clocks.

use std::fmt::Write as _;

use synod_machine::PeerId;

use super::text::push_json_string;
use super::{TraceEvent, TraceRecorder};

/// Returns the trace in ShiViz's log format.
///
/// The first line is the regular expression by which ShiViz finds host, clock and event. The second
/// line is for the separator of several runs. It is empty, because the log has only one run.
///
/// `names` gives each node's name, and all names must differ. Spaces in them become underscores,
/// because a space ends the host in the regular expression.
pub fn shiviz_log(recorder: &TraceRecorder, names: impl Fn(PeerId) -> String) -> String {
    log_of(recorder, &names)
}

/// Like [`shiviz_log`], but compiled once, in this crate.
fn log_of(recorder: &TraceRecorder, names: &dyn Fn(PeerId) -> String) -> String {
    let hosts: Vec<String> = recorder.traced().iter().map(|peer| host(&names(*peer))).collect();
    let mut log = format!("{EXPRESSION}\n\n");
    for event in recorder.events() {
        let index = recorder
            .traced()
            .binary_search(&event.peer)
            .expect("recorded events are of traced nodes");
        log.push_str(&hosts[index]);
        log.push(' ');
        push_clock(event, &hosts, &mut log);
        let title = event.title(names);
        let text = &event.text;
        let line = if text.is_empty() { title } else { format!("{title}: {text}") };
        let line = line.replace(char::is_control, " ");
        writeln!(log, "\n{} {line}", event.at).expect("writing to a string succeeds");
    }
    log
}

const EXPRESSION: &str = r"(?<host>\S*) (?<clock>{.*})\n(?<event>.*)";

fn host(name: &str) -> String {
    name.replace(|c: char| c.is_whitespace() || c.is_control(), "_")
}

/// Appends the event's vector clock as a JSON object. Components that are zero are left out.
fn push_clock(event: &TraceEvent, hosts: &[String], log: &mut String) {
    let components = hosts.iter().zip(event.vector.iter()).filter(|(_, count)| **count > 0);
    for (index, (host, count)) in components.enumerate() {
        log.push_str(if index == 0 { "{" } else { ", " });
        push_json_string(host, log);
        write!(log, ":{count}").expect("writing to a string succeeds");
    }
    log.push('}');
}
