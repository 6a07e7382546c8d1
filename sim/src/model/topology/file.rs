//! Reads a graph from a list of links, in the forms that NetworkX, SNAP and Gephi write. Invalid
//! lines and unconnected peers are errors, so that most truncated files are noticed.

use synod_machine::Decimal;

use super::super::graph::check_links;
use super::super::{Graph, ModelError};

/// Parses the links between `peers` peers, one in each line. The graph must be connected.
///
/// Links may be listed more than once, as in files that have both directions.
pub(super) fn parse(text: &str, peers: u32) -> Result<Graph, ModelError> {
    let mut lines =
        (1..).zip(text.lines().map(str::trim_end)).filter(|(_, line)| is_content(line)).peekable();
    // Excel notes the separator in a line of its own.
    lines
        .next_if(|(_, line)| line.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("sep=")));
    let header = lines.next_if(|(_, line)| is_header(line));
    let names = header.map_or("", |(_, names)| names);
    let first = lines.peek().map_or("", |(_, line)| line);
    let has_row_numbers = header.is_some() && has_row_numbers(names, first);
    let mut columns = match header {
        None => Columns { source: 0, target: 1, count: usize::MAX },
        Some((line, names)) => Columns::named(names).ok_or_else(|| {
            let expected = "columns called `source` and `target`".to_owned();
            ModelError::Edge { line, expected, got: shown(names) }
        })?,
    };
    if has_row_numbers {
        columns = Columns {
            source: columns.source + 1,
            target: columns.target + 1,
            count: columns.count + 1,
        };
    }
    let mut links = Vec::new();
    for (line, content) in lines {
        let content = if is_failed_cell(content) { content } else { without_comment(content) };
        let error = |expected: String| ModelError::Edge { line, expected, got: shown(content) };
        let peer = |column| fields(content).nth(column).and_then(number);
        let (Some(a), Some(b)) = (peer(columns.source), peer(columns.target)) else {
            return Err(error("the numbers of two peers, such as `0 17`".to_owned()));
        };
        if fields(content).skip(columns.count).any(|field| !field.is_empty()) {
            return Err(error(format!("{} columns, as in the header", columns.count)));
        }
        if a.max(b) >= peers {
            return Err(error(format!("numbers below {peers}, the number of peers")));
        }
        if a == b {
            return Err(error("two different peers".to_owned()));
        }
        links.push((a.min(b), a.max(b)));
    }
    links.sort_unstable();
    links.dedup();
    check_links(links.len() as u64, "links")?;
    let graph = Graph::new(peers, &links);
    let components = graph.components();
    match components.iter().position(|&component| component != 0) {
        None => Ok(graph),
        Some(peer) => Err(ModelError::value(
            "links",
            "a path from peer 0 to every peer",
            format!("none to peer {peer}"),
        )),
    }
}

/// The columns of a table of links.
struct Columns {
    /// The index of the column with the first peer.
    source: usize,
    /// The index of the column with the second peer.
    target: usize,
    /// The maximum number of columns of a line.
    count: usize,
}

impl Columns {
    /// Finds the columns by their names in a header. Two columns with other names are those of the
    /// peers, too. Columns without a name do not count: spreadsheets and data frames number the
    /// lines there.
    fn named(header: &str) -> Option<Self> {
        let names: Vec<String> = header_fields(header).map(str::to_lowercase).collect();
        let find = |words: &[&str], beginnings: &[&str]| {
            let is_word = |name: &String| words.contains(&name.as_str());
            let begins_so =
                |name: &String| beginnings.iter().any(|beginning| name.starts_with(beginning));
            names.iter().position(is_word).or_else(|| names.iter().position(begins_so))
        };
        let source =
            find(&["source", "src", "from", "u"], &["source", "src", "fromnode", "from_", "from "]);
        let target =
            find(&["target", "dst", "to", "v"], &["target", "dst", "tonode", "to_", "to "]);
        let by_name = source.zip(target);
        let named: Vec<usize> =
            (0..names.len()).filter(|&column| !names[column].is_empty()).collect();
        let only_two = <[usize; 2]>::try_from(named).ok().map(|[source, target]| (source, target));
        let (source, target) = by_name.or(only_two)?;
        Some(Self { source, target, count: names.len() })
    }
}

/// Whether a line is neither a comment nor an empty row, which spreadsheets write as `,,`.
fn is_content(line: &str) -> bool {
    let is_blank = |char: char| char.is_whitespace() || ",;\"".contains(char);
    let rest = line.trim_start_matches(is_blank);
    let is_comment = rest.starts_with(['#', '%']) && !is_failed_cell(rest);
    !rest.is_empty() && !is_comment
}

/// Whether a text begins with what a spreadsheet writes for a formula that failed. As a comment, it
/// would hide a link.
fn is_failed_cell(text: &str) -> bool {
    let errors = ["#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!"];
    errors.iter().any(|error| text.trim_start().starts_with(error))
}

fn without_comment(line: &str) -> &str {
    line.split(['#', '%']).next().unwrap_or_default().trim()
}

/// Whether lines begin with their numbers, in a column without a name: R quotes the numbers, and
/// pandas begins the header with a tab. `first` is the line below the header.
fn has_row_numbers(header: &str, first: &str) -> bool {
    let first = without_comment(first);
    let is_marked = first.starts_with('"') || header.starts_with('\t');
    is_marked
        && separator(first).is_none()
        && fields(first).count() == header_fields(header).count() + 1
}

/// Whether a line has names in all columns.
fn is_header(line: &str) -> bool {
    let is_data = |field: &str| {
        field.starts_with(|first: char| first.is_ascii_digit() || "+-.[({<".contains(first))
    };
    line.contains(char::is_alphabetic) && !fields(line).any(is_data)
}

/// The beginning of a line, as an error shows it.
fn shown(line: &str) -> String {
    let is_shown = |char: &char| !char.is_control() || *char == '\t';
    let shown = |char: char| {
        if is_shown(&char) { char.to_string() } else { char.escape_default().to_string() }
    };
    let end = if line.chars().nth(SHOWN_MAX).is_some() { "…" } else { "" };
    line.chars().take(SHOWN_MAX).map(shown).chain([end.to_owned()]).collect()
}

/// The number of characters of a line that an error shows.
const SHOWN_MAX: usize = 80;

/// The separator of a line: a comma or semicolon that follows the first field, or else `None` for
/// spaces and tabs.
fn separator(line: &str) -> Option<char> {
    let after_first = line
        .trim_start_matches(|char: char| !char.is_whitespace() && !",;".contains(char))
        .trim_start();
    after_first.chars().next().filter(|char| ",;".contains(*char))
}

/// The fields of a line.
fn fields(line: &str) -> impl Iterator<Item = &str> {
    let separator = separator(line);
    let is_separator =
        move |char: char| separator.map_or(char.is_whitespace(), |separator| char == separator);
    let fields = line.split(is_separator).map(|field| field.trim().trim_matches('"'));
    fields.filter(move |field| separator.is_some() || !field.is_empty())
}

/// The fields of a header, whose names can have spaces if they are separated by something else.
fn header_fields(line: &str) -> impl Iterator<Item = &str> {
    let separator = [';', ',', '\t'].into_iter().find(|separator| line.trim().contains(*separator));
    let is_separator =
        move |char: char| separator.map_or(char.is_whitespace(), |separator| char == separator);
    let fields = line.trim().split(is_separator).map(|field| field.trim().trim_matches('"'));
    fields.filter(move |field| separator.is_some() || !field.is_empty())
}

/// Parses a whole number, also as programs write one that they keep as a float: `1.0` or `1e+00`.
fn number(word: &str) -> Option<u32> {
    Decimal::parse(word).filter(|_| !word.contains(char::is_whitespace))?.exact(1)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_empty_lines_are_ignored() {
        let graph = parse("# a star\n0 1\n\n 2\t0 # the last\r\n", 3).expect("the text is valid");
        assert_eq!(graph.neighbours(0), [1, 2]);
        assert_eq!(graph.neighbours(1), [0]);
        assert_eq!(graph.neighbours(2), [0]);
    }

    #[test]
    fn a_ring_is_read_as_other_programs_write_it() {
        let forms = [
            ("NetworkX", "0 1 {}\n1 2 {'weight': 3, 'note': '50 %'}\n2 0 {}\n"),
            (
                "SNAP, both directions",
                "# Nodes: 3 Edges: 6\n# FromNodeId\tToNodeId\n0\t1\n1\t0\n1\t2\n2\t1\n2\t0\n0\t2\n",
            ),
            (
                "SNAP, with times",
                "0 1 1217567877\n1 2 1217573801\n0 1 1217606247\n2 0 1217617639\n",
            ),
            ("KONECT", "% sym unweighted\n0 1\n1 2\n2 0\n"),
            (
                "Gephi",
                "Source,Target,Type,Id,Label,timeset,Weight\n0,1,Undirected,0,,,1.0\n1,2,\
                 Undirected,1,,,1.0\n2,0,Undirected,2,,,1.0\n",
            ),
            ("Gephi, semicolons", "Source;Target;Label\n0;1;\n1;2;\n2;0;\n"),
            ("pandas", ",source,target\n0,0,1\n1,1,2\n2,2,0\n"),
            ("R", "\"\",\"a\",\"b\"\n\"1\",0,1\n\"2\",1,2\n\"3\",2,0\n"),
            ("R, separated by spaces", "\"source\" \"target\"\n\"1\" 0 1\n\"2\" 1 2\n\"3\" 2 0\n"),
            ("pandas, separated by tabs", "\tsource\ttarget\n0\t0\t1\n1\t1\t2\n2\t2\t0\n"),
            ("SNAP with commas", "FromNodeId,ToNodeId,Weight\n0,1,9\n1,2,9\n2,0,9\n"),
            ("a comment behind a link", "source target\n0 1 # the first\n1 2\n2 0\n"),
            ("Excel", "sep=;\nPeer #1;Peer #2\n0;1\n1;2\n2;0\n"),
            ("a spreadsheet", "id, from, to\n5, 0, 1\n6, 1, 2\n7, 2, 0\n"),
            (
                "empty rows",
                ",,\nsource,target,\n0,1,\n,,\n1,2,,\n \"\",\"\" \n2,0\n;;\n,, # the end\n",
            ),
            ("pandas, with floats", "source,target\n0.0,1.0\n1.0,2.0\n2.00,0.\n"),
            ("NumPy", "0.000000000000000000e+00 1.000000000000000000e+00\n1e0 2E+00\n2 0\n"),
            ("Spark", "id,src,top_speed,dst\n5,0,9,1\n6,1,9,2\n7,2,9,0\n"),
        ];
        let ring = parse("0 1\n1 2\n2 0", 3);
        for (program, text) in forms {
            assert_eq!(parse(text, 3), ring, "{program}");
        }
    }

    #[test]
    fn errors_name_the_invalid_line() {
        let mistakes = [
            ("0 1\n0", "line 2: expected the numbers of two peers, such as `0 17`, got `0`"),
            ("0 one", "line 1: expected the numbers of two peers, such as `0 17`, got `0 one`"),
            (
                "id a b\n5 0 1",
                "line 1: expected columns called `source` and `target`, got `id a b`",
            ),
            (
                "one two\ntwo three",
                "line 2: expected the numbers of two peers, such as `0 17`, got `two three`",
            ),
            ("0 +1", "line 1: expected the numbers of two peers, such as `0 17`, got `0 +1`"),
            (
                "0 99999999999",
                "line 1: expected the numbers of two peers, such as `0 17`, got `0 99999999999`",
            ),
            ("0 1.5", "line 1: expected the numbers of two peers, such as `0 17`, got `0 1.5`"),
            ("0,1\n,2", "line 2: expected the numbers of two peers, such as `0 17`, got `,2`"),
            (
                "0,1\n#N/A,2",
                "line 2: expected the numbers of two peers, such as `0 17`, got `#N/A,2`",
            ),
            ("0 3", "line 1: expected numbers below 3, the number of peers, got `0 3`"),
            ("\n1 1", "line 2: expected two different peers, got `1 1`"),
            ("from to\n1 2 5", "line 2: expected 2 columns, as in the header, got `1 2 5`"),
            ("source,target\n0,1,2", "line 2: expected 2 columns, as in the header, got `0,1,2`"),
            (
                "[[0, 1], [1, 2]]",
                "line 1: expected the numbers of two peers, such as `0 17`, got `[[0, 1], [1, 2]]`",
            ),
            ("0-1", "line 1: expected the numbers of two peers, such as `0 17`, got `0-1`"),
            (
                "0 1\n1 \u{1a}",
                "line 2: expected the numbers of two peers, such as `0 17`, got `1 \\u{1a}`",
            ),
            ("0 1", "links: expected a path from peer 0 to every peer, got none to peer 2"),
        ];
        for (text, message) in mistakes {
            assert_eq!(
                parse(text, 3).map_err(|error| error.to_string()),
                Err(message.to_owned()),
                "{text:?}"
            );
        }
    }
}
