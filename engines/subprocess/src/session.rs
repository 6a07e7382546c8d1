//! The children of one thread. They hold all its validators of a protocol, and serve many runs.
//! When the thread has ended, another takes them over, because an interpreter starts slowly.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value as Json;

use crate::lines::{Description, Request, VERSION, shorten};
use crate::process::{Process, Role};
use crate::{Mode, Protocol, mode};

/// A handle to the children. A validator keeps it, in case it moves to another thread.
#[derive(Clone, Debug)]
pub(crate) struct Session(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    /// The children, or why they are gone.
    children: Result<Children, String>,
    last_id: u64,
    /// The validators that have crashed or ended, which the children have yet to be told.
    stopped: Vec<u64>,
}

#[derive(Debug)]
struct Children {
    main: Process,
    /// It sees only one validator of each run. So it answers otherwise if validators share a global
    /// variable, or if they read a clock, addresses, or the system's random numbers.
    second: Option<Process>,
    /// How many more calls the second child repeats, unless it repeats all.
    repeats_left: Option<u32>,
}

/// The calls that a second child repeats in [`Mode::Search`]: those of some dozen short runs.
const SEARCH_REPEATS_MAX: u32 = 10_000;

/// The sessions of all threads, with their protocols' names.
static ALL: Mutex<Vec<(&'static str, Session)>> = Mutex::new(Vec::new());

thread_local! {
    static SESSIONS: RefCell<BTreeMap<&'static str, Session>> = RefCell::default();
}

impl Session {
    /// This thread's session. It starts children if there are none, or if they have failed.
    pub(crate) fn of(protocol: &'static Protocol) -> Self {
        SESSIONS.with_borrow_mut(|sessions| {
            let known = sessions.get(protocol.name());
            if let Some(session) = known.filter(|session| session.state().children.is_ok()) {
                return session.clone();
            }
            let session = Self::unused(protocol).unwrap_or_else(|| Self::start(protocol));
            sessions.insert(protocol.name(), session.clone());
            session
        })
    }

    /// Ends the children that no thread uses, and lets the others end with their threads.
    pub(crate) fn release_all() {
        all().clear();
    }

    /// The id of a new validator.
    pub(crate) fn next_id(&self) -> u64 {
        let mut state = self.state();
        state.last_id += 1;
        state.last_id
    }

    pub(crate) fn take_stopped(&self) -> Vec<u64> {
        std::mem::take(&mut self.state().stopped)
    }

    pub(crate) fn stop(&self, id: u64) {
        self.state().stopped.push(id);
    }

    /// Sends a request, also to the second child if `is_repeated`, and parses the answer. Any
    /// failure ends the children, because their lines may be out of step.
    pub(crate) fn call<T>(
        &self,
        request: &Request<'_>,
        is_repeated: bool,
        parse: fn(&str) -> Result<T, String>,
    ) -> Result<T, String> {
        let mut state = self.state();
        let children = state.children.as_mut().map_err(|reason| reason.clone())?;
        let result = children.call(request, is_repeated, parse);
        if let Err(reason) = &result {
            state.children = Err(reason.clone());
        }
        result
    }

    fn unused(protocol: &'static Protocol) -> Option<Self> {
        let is_unused = |session: &Self| Arc::strong_count(&session.0) == 1;
        let mut all = all();
        all.retain(|(_, session)| !is_unused(session) || session.state().children.is_ok());
        let found = all.iter().find(|(name, session)| {
            *name == protocol.name() && is_unused(session) && session.state().children.is_ok()
        });
        found.map(|(_, session)| session.clone())
    }

    fn start(protocol: &'static Protocol) -> Self {
        let state = State { children: Children::start(protocol), last_id: 0, stopped: Vec::new() };
        let session = Self(Arc::new(Mutex::new(state)));
        all().push((protocol.name(), session.clone()));
        session
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Children {
    fn start(protocol: &Protocol) -> Result<Self, String> {
        if protocol.command.digest()? != protocol.digest {
            return Err("its file has changed since synod started; start again".into());
        }
        let start = |role| Process::start(&protocol.command, role);
        let is_simulated = matches!(mode(), Mode::Search | Mode::Simulation);
        let repeats_left = (mode() == Mode::Search).then_some(SEARCH_REPEATS_MAX);
        let second = is_simulated.then(|| start(Role::Second)).transpose()?;
        let mut children = Self { main: start(Role::Main)?, second, repeats_left };
        let debug = mode() == Mode::Debug;
        let hello = Request::Hello { version: VERSION, debug, real: mode() == Mode::Node };
        children.call(&hello, true, Description::parse)?;
        Ok(children)
    }

    fn call<T>(
        &mut self,
        request: &Request<'_>,
        is_repeated: bool,
        parse: fn(&str) -> Result<T, String>,
    ) -> Result<T, String> {
        match &mut self.repeats_left {
            Some(0) => self.second = None,
            Some(left) if is_repeated => *left -= 1,
            Some(_) | None => {}
        }
        let line = request.line();
        self.main.write(&line)?;
        let mut second = self.second.as_mut().filter(|_| is_repeated);
        if let Some(second) = &mut second {
            second.write(&line)?;
        }
        let answer = self.main.read()?;
        let parsed = parse(&answer)?;
        let other = second.map(Process::read).transpose()?.filter(|other| *other != answer);
        match other.map(|other| [without_prints(&answer), without_prints(&other)]) {
            Some([one, other]) if one != other => Err(not_deterministic(&one, &other)),
            Some(_) | None => Ok(parsed),
        }
    }
}

fn all() -> MutexGuard<'static, Vec<(&'static str, Session)>> {
    ALL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a protocol prints may differ between processes, as the address of an object does.
fn without_prints(answer: &str) -> String {
    let Ok(Json::Object(mut fields)) = serde_json::from_str(answer) else {
        return answer.to_owned();
    };
    fields.remove("printed");
    if let Some(Json::Array(actions)) = fields.get_mut("actions") {
        actions.retain(|action| action.get("print").is_none());
    }
    Json::Object(fields).to_string()
}

fn not_deterministic(one: &str, other: &str) -> String {
    /// How many characters before the first difference are shown.
    const CONTEXT: usize = 60;
    let common = one.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    let excerpt =
        |line: &str| shorten(&String::from_iter(line.chars().skip(common.saturating_sub(CONTEXT))));
    format!(
        "it is not deterministic: two processes have answered the same steps differently. Look \
         for a clock, a global variable, random numbers that are not synod's, or a loop over a \
         set. In Python, the order of a set with None or objects in it can depend on their \
         addresses; use a list or a dict.\n  one:   {}\n  other: {}",
        excerpt(one),
        excerpt(other)
    )
}
