//! Reads latencies as people have measured them: a square table, a list of pairs, or JSON as
//! cloudping publishes it. The content tells which it is.

use std::collections::BTreeMap;

use serde_json::Value;

use super::LATENCY_MS_MAX;

/// The latencies between named places, in milliseconds.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Measured {
    /// In the order of the file.
    pub(super) names: Vec<String>,
    indices: BTreeMap<String, usize>,
    /// By the indices of sender and receiver. Pairs without a measurement are left out.
    millis: BTreeMap<(usize, usize), f64>,
}

/// A line of a table, with its number.
struct Row {
    line: u64,
    cells: Vec<String>,
}

/// What people write where they have no measurement, in lower case.
const GAPS: [&str; 10] = ["", "-", "--", "?", "#n/a", "na", "n/a", "nan", "none", "null"];
/// The usual names of the first two columns of a list of pairs, in lower case.
const SENDER_COLUMNS: [&str; 4] = ["from", "origin", "source", "src"];
const RECEIVER_COLUMNS: [&str; 4] = ["destination", "dst", "target", "to"];

impl Measured {
    /// Reads the text of a file. The error names the line.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut measured = Self::default();
        if text.trim_start().starts_with(['{', '[']) {
            measured.read_json(text)?;
        } else {
            let rows = without_decoration(rows(text)?);
            match is_list_of_pairs(&rows) {
                true => measured.read_pairs(&rows)?,
                false => measured.read_square(&rows)?,
            }
        }
        if measured.millis.is_empty() {
            return Err("no latency; expected a square table, a list of pairs, or JSON".to_owned());
        }
        Ok(measured)
    }

    /// The latency from one place to another, or else the other way. Within a place it is 0 unless
    /// it was measured.
    pub(super) fn between(&self, from: usize, to: usize) -> Option<f64> {
        let measured = self.millis.get(&(from, to)).or(self.millis.get(&(to, from)));
        measured.copied().or((from == to).then_some(0.0))
    }

    fn read_json(&mut self, text: &str) -> Result<(), String> {
        const EXPECTED: &str = r#"expected JSON such as {"data": {"from": {"to": 12.5}}}"#;
        let json: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
        let senders = json.get("data").unwrap_or(&json).as_object().ok_or(EXPECTED)?;
        senders.keys().for_each(|name| _ = self.index_of(name));
        for (from, receivers) in senders {
            for (to, millis) in receivers.as_object().ok_or(EXPECTED)? {
                let cell = millis.as_str().map_or_else(|| millis.to_string(), str::to_owned);
                self.add(from, to, &cell)?;
            }
        }
        Ok(())
    }

    fn read_pairs(&mut self, rows: &[Row]) -> Result<(), String> {
        let is_header = |row: &Row| row.cells.get(2).is_some_and(|cell| !is_latency(cell));
        for row in &rows[usize::from(is_header(&rows[0]))..] {
            let [from, to, rest @ ..] = &row.cells[..] else {
                return Err(row.error("expected two names and a latency"));
            };
            let cell = rest.first().map_or("", String::as_str);
            self.add(from, to, cell).map_err(|reason| row.error(&reason))?;
        }
        Ok(())
    }

    /// The first line and the first column may have names. Without any, places are numbered from 0.
    fn read_square(&mut self, rows: &[Row]) -> Result<(), String> {
        let Some(first) = rows.first() else { return Ok(()) };
        let has_header =
            first.cells[0].is_empty() || first.cells[1..].iter().any(|cell| !is_latency(cell));
        let body = &rows[usize::from(has_header)..];
        let has_corner =
            has_header && (first.cells[0].is_empty() || first.cells.len() > body.len());
        let has_row_names = has_corner || body.iter().all(|row| !is_latency(&row.cells[0]));
        let names: Vec<String> = match (has_header, has_row_names) {
            (true, _) => first.cells[usize::from(has_corner)..].to_vec(),
            (false, true) => body.iter().map(|row| row.cells[0].clone()).collect(),
            (false, false) => (0..body.len()).map(|index| index.to_string()).collect(),
        };
        for (index, name) in names.iter().enumerate() {
            if self.index_of(name) != index {
                return Err(first.error(&format!("`{name:.40}` is named twice")));
            }
        }
        for (index, row) in body.iter().enumerate() {
            let from = if has_row_names { row.cells.first() } else { names.get(index) };
            let from = from.ok_or_else(|| row.error("there are more lines than columns"))?;
            if !self.indices.contains_key(&from.to_lowercase()) {
                return Err(row.error(&format!("no column is called `{from:.40}`")));
            }
            let cells = &row.cells[usize::from(has_row_names)..];
            if cells.len() > names.len() {
                let reason = format!("expected {} latencies, got {}", names.len(), cells.len());
                return Err(row.error(&reason));
            }
            for (to, cell) in names.iter().zip(cells) {
                self.add(from, to, cell).map_err(|reason| row.error(&reason))?;
            }
        }
        Ok(())
    }

    /// Between two places, 0 is a gap: tools write it when nobody has answered.
    fn add(&mut self, from: &str, to: &str, cell: &str) -> Result<(), String> {
        let pair = (self.index_of(from), self.index_of(to));
        if is_gap(cell) {
            return Ok(());
        }
        let place = format!("from {from:.40} to {to:.40}");
        let millis = number(cell).filter(|millis| (0.0..=LATENCY_MS_MAX).contains(millis));
        let millis = millis.ok_or_else(|| {
            format!("{place}: expected 0 to {LATENCY_MS_MAX} milliseconds, got `{cell:.40}`")
        })?;
        if (millis > 0.0 || pair.0 == pair.1)
            && self.millis.insert(pair, millis).is_some_and(|earlier| earlier != millis)
        {
            return Err(format!("{place}: a second latency; keep one, such as their median"));
        }
        Ok(())
    }

    /// The index of a place, which is added if it is new. Names ignore case.
    fn index_of(&mut self, name: &str) -> usize {
        *self.indices.entry(name.to_lowercase()).or_insert_with(|| {
            self.names.push(name.to_owned());
            self.names.len() - 1
        })
    }
}

impl Row {
    fn error(&self, reason: &str) -> String {
        format!("line {}: {reason}", self.line)
    }
}

/// The lines of a table that have content, without empty cells at their ends. Cells are separated
/// by tabs, semicolons, commas or spaces, whichever of these comes first in this list.
fn rows(text: &str) -> Result<Vec<Row>, String> {
    // Excel writes `sep=;` above a table.
    let is_content =
        |line: &str| !line.trim().is_empty() && !line.starts_with('#') && !line.starts_with("sep=");
    // The reader's own count of lines goes wrong after comments and carriage returns.
    let (lines, numbers): (Vec<&str>, Vec<u64>) =
        text.lines().zip(1..).filter(|(line, _)| is_content(line)).unzip();
    let separator_in = |line: &&str| b"\t;,".iter().find(|it| line.as_bytes().contains(it));
    let separator = lines.iter().find_map(separator_in);
    let content = lines.join("\n");
    let mut reader = csv::ReaderBuilder::new();
    reader.has_headers(false).flexible(true).trim(csv::Trim::All);
    let mut reader = reader.delimiter(*separator.unwrap_or(&b' ')).from_reader(content.as_bytes());
    let mut rows = Vec::new();
    for record in reader.records() {
        let record = record.map_err(|error| error.to_string())?;
        let cells = record.iter().filter(|cell| separator.is_some() || !cell.is_empty());
        let mut cells: Vec<String> = cells.map(str::to_owned).collect();
        while cells.pop_if(|cell| cell.is_empty()).is_some() {}
        let number = record.position().and_then(|it| numbers.get(it.line() as usize - 1));
        if !cells.is_empty() {
            rows.push(Row { line: number.copied().unwrap_or_default(), cells });
        }
    }
    Ok(rows)
}

/// Removes a title and empty columns, and puts the columns of sender and receiver first if the
/// header names both.
fn without_decoration(mut rows: Vec<Row>) -> Vec<Row> {
    let titles =
        rows.iter().take_while(|row| matches!(&row.cells[..], [it] if !is_latency(it))).count();
    if rows.get(titles).is_some_and(|row| row.cells.len() > 2) {
        rows.drain(..titles);
    }
    let Some(header) = rows.first().filter(|row| !row.cells.iter().all(|it| is_latency(it))) else {
        return rows;
    };
    let width = rows.iter().map(|row| row.cells.len()).max().unwrap_or_default();
    let mut is_used = vec![false; width];
    for row in &rows {
        is_used.iter_mut().zip(&row.cells).for_each(|(used, cell)| *used |= !cell.is_empty());
    }
    let named =
        |names: &[&str]| header.cells.iter().position(|it| names.contains(&&*it.to_lowercase()));
    let ends = named(&SENDER_COLUMNS).zip(named(&RECEIVER_COLUMNS)).map(<[usize; 2]>::from);
    let is_other = |column: &usize| is_used[*column] && ends.is_none_or(|it| !it.contains(column));
    let others: Vec<usize> = (0..width).filter(is_other).collect();
    for Row { cells, .. } in &mut rows {
        let columns =
            ends.iter().flatten().chain(others.iter().take_while(|it| **it < cells.len()));
        *cells = columns.map(|column| cells.get(*column).cloned().unwrap_or_default()).collect();
    }
    rows
}

/// In a list of pairs, the second column has names.
fn is_list_of_pairs(rows: &[Row]) -> bool {
    let Some(first) = rows.first() else { return false };
    let has_name = |row: &&Row| row.cells.get(1).is_some_and(|cell| !is_latency(cell));
    let is_named_so = SENDER_COLUMNS.contains(&&*first.cells[0].to_lowercase())
        && first.cells.len() == 3
        && rows[1..].iter().all(|row| !first.cells[1..].contains(&row.cells[0]));
    is_named_so || 2 * rows.iter().filter(has_name).count() > rows.len()
}

fn is_latency(cell: &str) -> bool {
    is_gap(cell) || number(cell).is_some()
}

fn is_gap(cell: &str) -> bool {
    GAPS.iter().any(|gap| gap.eq_ignore_ascii_case(cell))
}

/// A number with a decimal point or comma, and perhaps its unit.
fn number(cell: &str) -> Option<f64> {
    let number: f64 = cell.trim_end_matches("ms").trim().replace(',', ".").parse().ok()?;
    number.is_finite().then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_forms_of_the_same_measurements_read_alike() {
        for text in [
            ",a,b,c\na,0,80.5,30\nb,90,0,\nc,,50,0\n",
            "# Ours\nfrom, a, b, c,\n\"a\",-,80.5 ms,30,\n\nC,NA,50,0,\nb,90,0,0,\n",
            "sep=;\r\n;a;b;c\r\na;0;80,5;30\r\nb;90;0;\r\nc;;50;0\r\n",
            "a\tb\tc\n0\t80.5\t30\n90\t0\n-\t50\t0\n",
            "   a    b  c\na  0 80.5 30\nb 90    0  ?\nc  ?   50  0\n",
            "a,0,80.5,30\nb,90,0\nc,,50\n",
            "source,target,rtt\na,b,80.5\nb,a,90\na,c,30\nc,b,50\nb,c,\n",
            "Our offices\nms,,to,from\n80.5,,b,a\n90,,a,b\n30,,c,a\n50,,b,c\n",
            "a b 80.5\nb a 90\na c 30\nc b 50\n",
            r#"{"data": {"a": {"b": 80.5, "c": 30}, "b": {"a": "90", "c": null}, "c": {"b": 50}}}"#,
        ] {
            let measured = Measured::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!(measured.names, ["a", "b", "c"], "{text}");
            let pairs = [(0, 0), (0, 1), (1, 0), (2, 0), (1, 2)];
            let latencies = pairs.map(|(from, to)| measured.between(from, to));
            assert_eq!(latencies, [0.0, 80.5, 90.0, 30.0, 50.0].map(Some), "{text}");
        }
    }

    #[test]
    fn places_may_have_numbers_or_no_names() {
        for text in ["0,20\n30,0", ",0,1\n0,0,20\n1,30,0", "from,to,ms\n0,1,20\n1,0,30"] {
            let measured = Measured::parse(text).expect(text);
            assert_eq!(measured.names, ["0", "1"], "{text}");
            assert_eq!((measured.between(0, 1), measured.between(1, 0)), (Some(20.0), Some(30.0)));
        }
    }

    #[test]
    fn an_error_names_its_line_and_its_cause() {
        for (text, expected) in [
            (
                ",a,b\na,0,1\nb,1,x",
                "line 3: from b to b: expected 0 to 60000 milliseconds, got `x`",
            ),
            (",a,b\na,0,-1\nb,1,0", "line 2: from a to b: expected 0 to 60000 milliseconds"),
            (",a,b\na,0,1\nc,1,0", "line 3: no column is called `c`"),
            ("# ms\r\n\r\n,a,b\r\na,0,#N/A\r\nc,1,0", "line 5: no column is called `c`"),
            (",a,A\na,0,1\na,1,0", "line 1: `A` is named twice"),
            (",a,b\na,0,1,2\nb,1,0", "line 2: expected 2 latencies, got 3"),
            ("a,b,1\na,b,2", "line 2: from a to b: a second latency"),
            ("a,b,1\nb,c,1\nc", "line 3: expected two names and a latency"),
            ("[1, 2]", "expected JSON such as"),
            ("{\"data\": {", "EOF while parsing"),
            ("", "no latency"),
            ("a", "no latency"),
        ] {
            let error = Measured::parse(text).expect_err(text);
            assert!(error.starts_with(expected), "{text}: {error}");
        }
    }
}
