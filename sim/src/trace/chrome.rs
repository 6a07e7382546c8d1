//! Export of a trace to Chrome's trace event format, which <https://ui.perfetto.dev> and
//! `chrome://tracing` open.
//!
//! Each traced node is a thread, each event a slice, and each received message an arrow from the
//! slice that sent it.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::io;

use synod_machine::PeerId;

use super::text::push_json_string;
use super::{TraceEvent, TraceEventKind, TraceRecorder};

/// Writes the trace to `to`, which should be buffered. `names` gives the names of the threads.
///
/// Events take no virtual time, but slices need a length to be visible and to attach arrows to. A
/// slice is a microsecond long, or shorter if the same node's next event follows sooner. Events of
/// one node at the same time are drawn one after the other, each a nanosecond long.
pub fn chrome_trace(
    recorder: &TraceRecorder,
    names: impl Fn(PeerId) -> String,
    mut to: impl io::Write,
) -> io::Result<()> {
    write_trace(recorder, &names, &mut to)
}

/// Like [`chrome_trace`], but compiled once, in this crate.
fn write_trace(
    recorder: &TraceRecorder,
    names: &dyn Fn(PeerId) -> String,
    to: &mut dyn io::Write,
) -> io::Result<()> {
    to.write_all(b"{\"displayTimeUnit\":\"ms\",\"traceEvents\":[\n")?;
    to.write_all(
        metadata(0, "process_name", "name", |json| push_json_string("world", json)).as_bytes(),
    )?;
    for &peer in recorder.traced() {
        let name = metadata(thread(peer), "thread_name", "name", |json| {
            push_json_string(&names(peer), json)
        });
        let order =
            metadata(thread(peer), "thread_sort_index", "sort_index", |json| push(json, peer.0));
        write!(to, ",\n{name},\n{order}")?;
    }
    let slices = slices(recorder.events());
    for (event, slice) in recorder.events().iter().zip(&slices) {
        write!(to, ",\n{}", slice_json(event, *slice, &names))?;
        let cause =
            matches!(event.what, TraceEventKind::Message { .. }).then_some(event.cause).flatten();
        if let Some(index) = cause.and_then(|sent| recorder.index_of(sent)) {
            let sent = &recorder.events()[index];
            let start = arrow_json(event, r#""ph":"s""#, sent.peer, slices[index]);
            let finish = arrow_json(event, r#""ph":"f","bp":"e""#, event.peer, *slice);
            write!(to, ",\n{start},\n{finish}")?;
        }
    }
    to.write_all(b"\n]}\n")
}

/// The position of an event in the diagram, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Slice {
    begin: u64,
    length: u64,
}

/// The length of a slice that is not cut short by the next event, in nanoseconds.
const LENGTH_MAX: u64 = 1_000;

/// The slice of each event. Slices of one node do not overlap.
fn slices(events: &[TraceEvent]) -> Vec<Slice> {
    let mut next_begins = HashMap::new();
    let mut slices: Vec<Slice> = events
        .iter()
        .rev()
        .map(|event| {
            let begin = event.at.0;
            let gap = next_begins.insert(event.peer, begin).map_or(LENGTH_MAX, |next| next - begin);
            Slice { begin, length: gap.clamp(1, LENGTH_MAX) }
        })
        .collect();
    slices.reverse();
    // Events of one node at the same time still overlap. Each is moved to the end of the one before
    // it.
    let mut ends: HashMap<PeerId, u64> = HashMap::new();
    for (event, slice) in events.iter().zip(&mut slices) {
        let end = ends.entry(event.peer).or_insert(0);
        let overlap = end.saturating_sub(slice.begin);
        slice.begin += overlap;
        slice.length = slice.length.saturating_sub(overlap).max(1);
        *end = slice.begin + slice.length;
    }
    slices
}

fn slice_json(event: &TraceEvent, slice: Slice, names: &impl Fn(PeerId) -> String) -> String {
    let mut json = r#"{"name":"#.to_owned();
    push_json_string(&event.title(names), &mut json);
    let head = format!(
        r#","cat":"{}","ph":"X","pid":{PROCESS},"tid":{}"#,
        category(event.what),
        thread(event.peer)
    );
    push(&mut json, head);
    push(
        &mut json,
        format_args!(r#","ts":{},"dur":{}"#, micros(slice.begin), micros(slice.length)),
    );
    push(&mut json, format_args!(r#","args":{{"step":{},"lamport":{}"#, event.step, event.lamport));
    if let Some(cause) = event.cause {
        push(&mut json, format_args!(r#","cause":{cause}"#));
    }
    if !event.text.is_empty() {
        json.push_str(r#","text":"#);
        push_json_string(&event.text, &mut json);
    }
    json.push_str("}}");
    json
}

/// One end of the arrow of a received message. Both ends have the number of the receiving event as
/// their id.
fn arrow_json(received: &TraceEvent, phase: &str, peer: PeerId, slice: Slice) -> String {
    let mut json = r#"{"name":"#.to_owned();
    push_json_string(&received.name, &mut json);
    let place =
        format_args!(r#","pid":{PROCESS},"tid":{},"ts":{}}}"#, thread(peer), micros(slice.begin))
            .to_string();
    push(&mut json, format_args!(r#","cat":"message",{phase},"id":{}{place}"#, received.step));
    json
}

fn metadata(thread: u64, name: &str, key: &str, value: impl FnOnce(&mut String)) -> String {
    let mut json =
        format!(r#"{{"name":"{name}","ph":"M","pid":{PROCESS},"tid":{thread},"args":{{"{key}":"#);
    value(&mut json);
    json.push_str("}}");
    json
}

fn push(json: &mut String, value: impl std::fmt::Display) {
    write!(json, "{value}").expect("writing to a string succeeds");
}

/// The id of the only process.
const PROCESS: u64 = 1;

/// The id of a node's thread. Viewers treat the thread with the id of the process as its main
/// thread, and 0 as no thread.
fn thread(peer: PeerId) -> u64 {
    PROCESS + 1 + u64::from(peer.0)
}

/// The category, by which viewers colour and search slices.
const fn category(what: TraceEventKind) -> &'static str {
    match what {
        TraceEventKind::Command => "command",
        TraceEventKind::Crash | TraceEventKind::Start => "life",
        TraceEventKind::Down(_) | TraceEventKind::Up(_) => "link",
        TraceEventKind::Lost { .. } => "lost",
        TraceEventKind::Message { .. } | TraceEventKind::Sent { .. } => "message",
        TraceEventKind::Timer => "timer",
    }
}

/// Microseconds with three decimals, the format's unit of time.
fn micros(nanos: u64) -> String {
    format!("{}.{:03}", nanos / 1_000, nanos % 1_000)
}
