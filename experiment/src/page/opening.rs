//! The first screen of a report: three sentences and one figure.

use std::fmt::Write;

use super::WRITE_TO_STRING;
use super::text::escape;
use crate::answer::{Opening, Ranking};
use crate::summary::{Better, Summary};
use crate::words::{self, capitalised, title};

/// Writes the opening. Its figure has bars for the competing values, or else it is `plot`, in HTML.
pub(super) fn write(html: &mut String, summary: &Summary, plot: Option<&str>) {
    let Opening { sentences, rankings, conditions, cautions } = &summary.answer.opening;
    html.push_str("<div class=\"opening\">\n<div class=\"sentences\">\n");
    for sentence in sentences {
        writeln!(html, "<p>{}</p>", escape(sentence)).expect(WRITE_TO_STRING);
    }
    html.push_str("</div>\n");
    let conditions = escape(conditions);
    if rankings.is_empty() {
        let plot = plot.unwrap_or_default();
        writeln!(html, "{plot}<p class=\"hint\">{conditions}</p>").expect(WRITE_TO_STRING);
    } else {
        html.push_str("<figure>\n<div class=\"rankings\">\n");
        rankings.iter().for_each(|ranking| write_ranking(html, summary, ranking));
        let legend = match rankings.iter().any(|ranking| ranking.ahead > 0) {
            true => format!(" Bold: {}.", Opening::AHEAD),
            false => String::new(),
        };
        writeln!(html, "</div>\n<figcaption>{conditions}{legend}</figcaption>\n</figure>")
            .expect(WRITE_TO_STRING);
    }
    for caution in cautions {
        writeln!(html, "<p class=\"note\">{}</p>", escape(caution)).expect(WRITE_TO_STRING);
    }
    html.push_str("</div>\n");
}

/// A bar for each rival, from zero and in proportion to its mean.
fn write_ranking(html: &mut String, summary: &Summary, ranking: &Ranking) {
    let Some(metric) = summary.metric(&ranking.metric) else { return };
    let better = if metric.better == Better::More { "more" } else { "less" };
    let title = escape(&capitalised(&title(metric)));
    writeln!(html, "<div><h3>{title} <small>{better} is better</small></h3>\n<ol>")
        .expect(WRITE_TO_STRING);
    let means = ranking.rivals.iter().map(|(_, figure)| figure.mean);
    let greatest = means.fold(f64::MIN_POSITIVE, f64::max);
    for (rank, (rival, figure)) in ranking.rivals.iter().enumerate() {
        let class = if rank < ranking.ahead { " class=\"ahead\"" } else { "" };
        writeln!(
            html,
            "<li{class}><span>{}</span> <span class=\"bar\" style=\"width: {:.1}%\"></span> \
             <span>{}</span></li>",
            escape(rival),
            100.0 * figure.mean.max(0.0) / greatest,
            escape(&words::estimate(metric, figure))
        )
        .expect(WRITE_TO_STRING);
    }
    html.push_str("</ol></div>\n");
}
