//! Claims: the sentences that answer an experiment's question, and when they may be printed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_scenario::metrics::MetricId;

use super::size::{LIST_MAX, check_count};
use super::{AxisConfig, Experiment};
use crate::ExperimentError;

/// A sentence of the answer. It is printed only if all cells that it names have run, and all its
/// conditions hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Claim {
    /// The sentence. Braces stand for measured values, such as `{pbft}`, `{pow / pbft}` or
    /// `{stale_rate of pow, peers=16}`.
    pub text: String,
    /// The metric of the values that name none.
    pub metric: String,
    /// Labels that all its values share, such as `"churn=2-min"`. Other axes keep the label of the
    /// report's setting.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub at: String,
    /// Conditions such as `"pbft < pow"`, `"10 * pbft < pow"` or `"pow > 0.01"`. A difference must
    /// be significant. Single runs and assumed prices have no test, and need a factor.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub when: Vec<String>,
}

/// A claim whose labels have been found on the axes.
#[derive(Debug)]
pub(crate) struct ParsedClaim {
    pub(crate) parts: Vec<Part>,
    pub(crate) conditions: Vec<Condition>,
    /// Its label on each axis that `at` names.
    pub(crate) at: Vec<Option<String>>,
}

/// A part of a claim's sentence.
#[derive(Debug, PartialEq)]
pub(crate) enum Part {
    /// The load above which the first label of the compared axis sends less than the second.
    Crossover([String; 2]),
    /// How many of the published points are met, without the fitted ones.
    Published,
    Ratio([Measured; 2]),
    Text(String),
    Value(Measured),
}

/// A metric in one cell.
#[derive(Debug, PartialEq)]
pub(crate) struct Measured {
    pub(crate) metric: String,
    /// Its label on each axis. `None` stands for that of the report's setting.
    pub(crate) labels: Vec<Option<String>>,
}

/// Says that one term is less than another.
#[derive(Debug, PartialEq)]
pub(crate) struct Condition {
    pub(crate) less: Term,
    pub(crate) greater: Term,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Term {
    Number(f64),
    /// A measured value times a factor.
    Scaled(f64, Measured),
}

/// Why a claim cannot be read.
#[derive(Debug, PartialEq)]
pub(crate) enum ClaimError {
    /// What was expected, and the text.
    Form(&'static str, String),
    /// No axis has this label, or several have.
    Label(String),
}

impl Claim {
    pub(crate) fn parse(&self, axes: &[AxisConfig]) -> Result<ParsedClaim, ClaimError> {
        let mut parser = Parser { axes, metric: &self.metric, at: vec![None; axes.len()] };
        if !self.at.is_empty() {
            parser.at = parser.labels(&self.at)?;
        }
        let mut pieces = self.text.split('{');
        let mut parts = Vec::from_iter(pieces.next().map(|text| Part::Text(text.to_owned())));
        for piece in pieces {
            let unclosed = || ClaimError::Form("a `}` after each `{`", self.text.clone());
            let (placeholder, text) = piece.split_once('}').ok_or_else(unclosed)?;
            parts.extend([parser.part(placeholder.trim())?, Part::Text(text.to_owned())]);
        }
        let conditions = self.when.iter().map(|text| parser.condition(text));
        let conditions = conditions.collect::<Result<_, _>>()?;
        Ok(ParsedClaim { parts, conditions, at: parser.at })
    }
}

impl ParsedClaim {
    /// The values of its sentence and of its conditions.
    pub(crate) fn values(&self) -> impl Iterator<Item = &Measured> {
        let shown = self.parts.iter().flat_map(|part| match part {
            Part::Ratio(values) => &values[..],
            Part::Value(value) => std::slice::from_ref(value),
            Part::Crossover(_) | Part::Published | Part::Text(_) => &[],
        });
        let terms = self.conditions.iter().flat_map(|it| [&it.less, &it.greater]);
        shown.chain(terms.filter_map(|term| match term {
            Term::Number(_) => None,
            Term::Scaled(_, value) => Some(value),
        }))
    }
}

struct Parser<'a> {
    axes: &'a [AxisConfig],
    metric: &'a str,
    at: Vec<Option<String>>,
}

impl Parser<'_> {
    fn part(&self, text: &str) -> Result<Part, ClaimError> {
        if text == "published" {
            return Ok(Part::Published);
        }
        if let Some(labels) = text.strip_prefix("crossover of ") {
            let form = || ClaimError::Form("two labels after `crossover of`", text.to_owned());
            let (cheaper, dearer) = labels.split_once(',').ok_or_else(form)?;
            return Ok(Part::Crossover([self.label(cheaper)?.1, self.label(dearer)?.1]));
        }
        Ok(match text.split_once(" / ") {
            Some((one, other)) => Part::Ratio([self.value(one)?, self.value(other)?]),
            None => Part::Value(self.value(text)?),
        })
    }

    fn condition(&self, text: &str) -> Result<Condition, ClaimError> {
        let reversed = || text.split_once('>').map(|(greater, less)| (less, greater));
        let form = || ClaimError::Form("a condition such as `pbft < pow`", text.to_owned());
        let (less, greater) = text.split_once('<').or_else(reversed).ok_or_else(form)?;
        match (self.term(less)?, self.term(greater)?) {
            (Term::Number(_), Term::Number(_)) => Err(form()),
            (less, greater) => Ok(Condition { less, greater }),
        }
    }

    fn term(&self, text: &str) -> Result<Term, ClaimError> {
        let number = |text: &str| text.trim().parse().ok().filter(|it: &f64| it.is_finite());
        if let Some(number) = number(text) {
            return Ok(Term::Number(number));
        }
        let Some((factor, value)) = text.split_once('*') else {
            return Ok(Term::Scaled(1.0, self.value(text)?));
        };
        let form = || ClaimError::Form("a factor above 0 before `*`", text.trim().to_owned());
        let factor = number(factor).filter(|factor| *factor > 0.0).ok_or_else(form)?;
        Ok(Term::Scaled(factor, self.value(value)?))
    }

    /// Parses `METRIC`, `LABELS` or `METRIC of LABELS`.
    fn value(&self, text: &str) -> Result<Measured, ClaimError> {
        let text = text.trim();
        let is_metric = |name: &str| MetricId::parse(name).is_some();
        let (metric, labels) = match text.split_once(" of ") {
            Some((metric, labels)) if is_metric(metric) => (metric, self.labels(labels)?),
            _ if is_metric(text) => (text, self.at.clone()),
            _ => (self.metric, self.labels(text)?),
        };
        Ok(Measured { metric: metric.to_owned(), labels })
    }

    fn labels(&self, text: &str) -> Result<Vec<Option<String>>, ClaimError> {
        let mut labels = self.at.clone();
        for part in text.split(',') {
            let (axis, label) = self.label(part)?;
            labels[axis] = Some(label);
        }
        Ok(labels)
    }

    /// Finds `LABEL` or `AXIS=LABEL`, and returns the index of its axis too.
    fn label(&self, text: &str) -> Result<(usize, String), ClaimError> {
        let (name, label) = match text.split_once('=') {
            Some((name, label)) => (Some(name.trim()), label.trim().to_owned()),
            None => (None, text.trim().to_owned()),
        };
        // `--only` may give the same number to another axis.
        if name.is_none() && label.parse::<f64>().is_ok() {
            return Err(ClaimError::Form("AXIS=LABEL for a number", label));
        }
        let has_label = |axis: &AxisConfig| {
            name.is_none_or(|name| axis.is_named(name)) && axis.labels().contains(&label)
        };
        let mut found = (0..self.axes.len()).filter(|index| has_label(&self.axes[*index]));
        match (found.next(), found.next()) {
            (Some(axis), None) => Ok((axis, label)),
            _ => Err(ClaimError::Label(text.trim().to_owned())),
        }
    }
}

impl Experiment {
    /// Checks that the claims can be read, and that the axes have their labels.
    pub fn check_claims(&self) -> Result<(), ExperimentError> {
        check_count("claims", self.claims.len(), LIST_MAX, "claims")?;
        for (index, claim) in self.claims.iter().enumerate() {
            let (expected, got) = match claim.parse(&self.axes) {
                Ok(_) => continue,
                Err(ClaimError::Form(expected, got)) => (expected, got),
                Err(ClaimError::Label(got)) => {
                    ("a metric, a label that one axis has, or AXIS=LABEL", got)
                }
            };
            return super::invalid(format!("claims[{index}]"), expected, format!("`{got}`"));
        }
        Ok(())
    }

    /// The claims whose labels the axes have.
    pub(crate) fn parsed_claims(&self) -> Vec<ParsedClaim> {
        self.claims.iter().filter_map(|claim| claim.parse(&self.axes).ok()).collect()
    }

    /// Drops the claims about labels that the axes do not have.
    pub fn restrict_claims(&mut self) {
        self.claims.retain(|claim| !matches!(claim.parse(&self.axes), Err(ClaimError::Label(_))));
    }

    /// Makes the report one about these metrics. Claims about others would lack their table.
    pub fn choose_headline(&mut self, metrics: &[String]) {
        self.headline = metrics.to_vec();
        self.panels.clear();
        self.plots.retain(|plot| metrics.iter().any(|it| plot.split(' ').next() == Some(it)));
        self.claims.retain(|claim| metrics.contains(&claim.metric));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, when: &str) -> Result<ParsedClaim, ClaimError> {
        let file = "name = 'a'\nsearch.queries = 1\n\
                    axes = [{ name = 'mode', fields = ['mode'], values = ['chord', 'flood'] },\
                    { name = 'peers', fields = ['peers'], values = [8, 16] },\
                    { name = 'items', fields = ['items'], values = [8] }]";
        let axes = Experiment::parse(file).expect("the experiment is valid").axes;
        let when = vec![when.to_owned()];
        Claim { text: text.into(), metric: "hops".into(), at: "nodes=16".into(), when }.parse(&axes)
    }

    fn value(metric: &str, mode: Option<&str>, peers: &str) -> Measured {
        let labels = vec![mode.map(str::to_owned), Some(peers.to_owned()), None];
        Measured { metric: metric.to_owned(), labels }
    }

    #[test]
    fn a_value_takes_the_metric_and_the_labels_of_its_claim_unless_it_names_others() {
        let claim = parse("{chord}{ success }{success of flood, peers=8}", "0.5 > 2 * flood");
        let claim = claim.expect("the claim is valid");
        let expected = [
            value("hops", Some("chord"), "16"),
            value("success", None, "16"),
            value("success", Some("flood"), "8"),
            value("hops", Some("flood"), "16"),
        ];
        assert_eq!(Vec::from_iter(claim.values()), Vec::from_iter(&expected));
        let less = Term::Scaled(2.0, value("hops", Some("flood"), "16"));
        assert_eq!(claim.conditions, [Condition { less, greater: Term::Number(0.5) }]);
    }

    #[test]
    fn mistakes_are_refused_with_their_text() {
        for (text, when, expected) in [
            ("{chrod}", "chord < 1", "chrod"),
            ("{8}", "chord < 1", "8"),
            ("{16}", "chord < 1", "16"),
            ("{chord", "chord < 1", "{chord"),
            ("", "chord = flood", "chord = flood"),
            ("", "1 < 2", "1 < 2"),
            ("", "-1 * chord < flood", "-1 * chord"),
        ] {
            let (ClaimError::Form(_, got) | ClaimError::Label(got)) =
                parse(text, when).expect_err(expected);
            assert_eq!(got, expected);
        }
    }
}
