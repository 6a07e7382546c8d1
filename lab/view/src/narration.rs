//! [`Narration`]: the written text of a lesson. The page ties it to the run (`page/narration.js`).

use serde::{Deserialize, Serialize};

/// The text of a lesson. In all of it, `**term**` marks a new term.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Narration {
    /// The question with which the lesson opens.
    question: String,
    /// What to remember. The first point answers the question.
    remember: Vec<String>,
    /// The command that tries it.
    pub command: String,
    /// What to look for in that command's output.
    command_hint: String,
    steps: Vec<Step>,
}

/// One slide.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Step {
    /// Words of the sentence that the page generates for the event. The first such sentence after
    /// the last step's counts. Without it, the step stays at the last event, or at the beginning.
    #[serde(skip_serializing_if = "Option::is_none")]
    event: Option<String>,
    /// The time that the picture shows, counted from the event. By default, it shows the time at
    /// which the last node has done the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    after_ms: Option<f64>,
    /// Clears the diagram of messages, but for so long before the picture's time. Later steps add
    /// to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    history_ms: Option<f64>,
    text: String,
    /// What the text claims about the picture, which `tests/tour.test.js` checks.
    shows: Vec<String>,
}
