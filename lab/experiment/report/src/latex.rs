//! A table of a report in LaTeX. It needs the package `booktabs`.

use synod_experiment::Summary;
use synod_experiment::format::{heading_lines, paper_names};
use synod_experiment::summary::{ColumnKind, Entry, Row, Table};
use synod_text::capitalised;
use synod_text::escape::{self, latex_letters};

/// The table as floats over all columns of a page: one, unless it is longer than a page.
pub(crate) fn table(table: &Table) -> String {
    let heading = Table { rows: Vec::new(), ..table.clone() };
    let part = |rows: &[Row]| float(&Table { rows: rows.to_vec(), ..heading.clone() });
    table.rows.chunks(ROWS_MAX).map(part).collect()
}

/// A warning if pdflatex cannot print all letters in the names of an experiment's cells.
pub fn tables_warning(summary: &Summary) -> Option<String> {
    let names = summary.axes.iter().flat_map(|axis| axis.values.iter().chain([&axis.name]));
    let letter = names.flat_map(|name| name.chars()).find(|it| !latex_letters::is_printed(*it))?;
    Some(format!(
        "pdflatex prints letters such as {letter} in the tables as code points; use LuaLaTeX or \
         XeLaTeX with a font that has them, or change these names"
    ))
}

/// The rows that fit on a page.
const ROWS_MAX: usize = 48;

/// One float, with the table's notes as comments.
fn float(table: &Table) -> String {
    let family = table.has_families().then_some("Family");
    let alignment = |kind| if kind == ColumnKind::Figure { 'r' } else { 'l' };
    let alignments = table.columns.iter().map(|column| alignment(column.kind));
    let alignments: String = family.map(|_| 'l').into_iter().chain(alignments).collect();
    let titles = table.columns.iter().map(|column| heading(&column.title, alignment(column.kind)));
    let caption = format!("{}.", table.caption.trim_end_matches('.'));
    let mut lines = vec![
        r"% Needs \usepackage{booktabs}.".to_owned(),
        r"\begin{table*}".to_owned(),
        r"\centering\footnotesize\setlength{\tabcolsep}{4pt}".to_owned(),
        format!(r"\caption{{{}}}", escape::latex(&caption)),
        format!(r"\begin{{tabular}}{{{alignments}}}"),
        r"\toprule".to_owned(),
        line(family.map(str::to_owned).into_iter().chain(titles)),
    ];
    for (index, row) in table.rows.iter().enumerate() {
        let begins = table.family_beginning_at(index);
        if index == 0 || begins.is_some() {
            lines.push(r"\midrule".to_owned());
        }
        let family = family.map(|_| escape::latex(begins.unwrap_or_default()));
        let entries =
            table.columns.iter().zip(&row.entries).map(|(column, it)| entry(it, column.kind));
        lines.push(line(family.into_iter().chain(entries)));
    }
    lines.extend([r"\bottomrule", r"\end{tabular}", r"\end{table*}"].map(str::to_owned));
    if lines.iter().any(|line| line.contains(latex_letters::COMMAND)) {
        lines.insert(1, latex_letters::DEFINITION.to_owned());
    }
    lines.extend(table.notes.iter().map(|note| format!("% {}", escape::line(note))));
    lines.join("\n") + "\n"
}

/// A heading, in several lines if it is long.
fn heading(title: &str, alignment: char) -> String {
    let lines = heading_lines(&capitalised(title));
    let lines = Vec::from_iter(lines.iter().map(|line| escape::latex(line)));
    format!(r"\shortstack[{alignment}]{{{}}}", lines.join(r"\\"))
}

fn entry(entry: &Entry, kind: ColumnKind) -> String {
    let power = entry.text.split_once('e').filter(|_| entry.text.parse::<f64>().is_ok());
    match power.filter(|_| entry.mean.is_some()) {
        Some((factor, exponent)) => format!(r"${factor} \times 10^{{{exponent}}}$"),
        None if kind == ColumnKind::Label => escape::latex(&paper_names(&entry.text)).to_string(),
        None => escape::latex(&entry.text).to_string(),
    }
}

fn line(cells: impl Iterator<Item = String>) -> String {
    format!(r"{} \\", Vec::from_iter(cells).join(" & "))
}
