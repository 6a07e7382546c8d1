//! The first screen of a report: three sentences and one figure.

use maud::{Markup, html};

use crate::answer::{Opening, Ranking};
use crate::summary::{Better, Summary};
use crate::words::{self, capitalised, title};

/// The opening. Its figure has bars for the competing values, or else it is `plot`.
pub(super) fn opening(summary: &Summary, plot: Option<Markup>) -> Markup {
    let Opening { sentences, rankings, conditions, cautions } = &summary.answer.opening;
    html! {
        div class="opening" {
            div class="sentences" { @for sentence in sentences { p { (sentence) } } }
            @if rankings.is_empty() {
                (plot.unwrap_or_default())
                p class="hint" { (conditions) }
            } @else {
                figure {
                    div class="rankings" { @for ranking in rankings { (bars(summary, ranking)) } }
                    figcaption {
                        (conditions)
                        @if rankings.iter().any(|ranking| ranking.ahead > 0) {
                            " Bold: " (Opening::AHEAD) "."
                        }
                    }
                }
            }
            @for caution in cautions { p class="note" { (caution) } }
        }
    }
}

/// A bar for each rival, from zero and in proportion to its mean.
fn bars(summary: &Summary, ranking: &Ranking) -> Markup {
    let Some(metric) = summary.metric(&ranking.metric) else { return Markup::default() };
    let better = if metric.better == Better::More { "more" } else { "less" };
    let means = ranking.rivals.iter().map(|(_, figure)| figure.mean);
    let greatest = means.fold(f64::MIN_POSITIVE, f64::max);
    html! {
        div {
            h3 { (capitalised(&title(metric))) " " small { (better) " is better" } }
            ol {
                @for (rank, (rival, figure)) in ranking.rivals.iter().enumerate() {
                    @let percent = 100.0 * figure.mean.max(0.0) / greatest;
                    li class=[(rank < ranking.ahead).then_some("ahead")] {
                        span { (rival) } " "
                        span class="bar" style=(format!("width: {percent:.1}%")) {} " "
                        span { (words::estimate(metric, figure)) }
                    }
                }
            }
        }
    }
}
