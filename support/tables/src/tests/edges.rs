use super::{Reading, assert_alike, assert_refused};
use crate::{Choices, TableError, edges};

pub(super) fn reading(text: &str) -> Result<Reading, TableError> {
    edges::read(text, Choices::NONE, 2_000, 100)
        .map(|edges| (format!("{:?}", edges.links), edges.warnings))
}

#[test]
fn a_ring_is_read_as_other_programs_write_it() {
    assert_eq!(reading("1 0\n1 2\n2 0"), Ok(("[(0, 1), (0, 2), (1, 2)]".to_owned(), vec![])));
    let cases = [
        ("# a ring\n0 1\n\n 2\t0 # the \"last\r\n1,2", ""),
        ("0\t\t1\n\t1\t2\n2\t0", ""),
        ("source\ttarget\n0\t\t1\n1\t\t2\n2\t\t0", ""),
        // NetworkX
        ("0 1 {}\n1 2 {'a': 3, 'b': '50 %'}\n2 0 {}\n", "columns 3, 4, 5 and 6 are not used"),
        // SNAP
        ("# Nodes: 3\n# FromNodeId\tToNodeId\n0\t1\n1\t0\n1\t2\n2\t1\n2\t0\n0\t2\n", ""),
        ("0 1 1217567877\n1 2 1217573801\n2 0 1217617639\n", "column 3 is not used"),
        ("FromNodeId,ToNodeId,Weight\n0,1,9\n1,2,9\n2,0,9\n", "column `Weight` is not used"),
        // KONECT
        ("% sym unweighted\n0 1\n1 2\n2 0\n", ""),
        // Gephi
        (
            "Source,Target,Type,Label\n0,1,Undirected,a;b\n1,2,Undirected,\n2,0,Undirected,\n",
            "columns `Type` and `Label` are not used",
        ),
        // pandas
        (",source,target\n0,0,1\n1,1,2\n2,2,0\n", ""),
        ("\tsource\ttarget\n0\t0\t1\n1\t1\t2\n2\t2\t0\n", ""),
        ("source,target\n0.0,1.0\n1.0,2.0\n2.00,0.\n", ""),
        // R
        ("\"\",\"a\",\"b\"\n\"1\",0,1\n\"2\",1,2\n\"3\",2,0\n", ""),
        ("\"source\" \"target\"\n\"1\" 0 1\n\"2\" 1 2\n\"3\" 2 0\n", ""),
        // NumPy
        ("0.000000000000000000e+00 1.000000000000000000e+00\n1e0 2E+00\n2 0\n", ""),
        ("# id src dst\n7 0 1\n8 1 2\n9 2 0", "column `id` is not used"),
        // Spreadsheets
        ("#,a,b\n1,0,1\n2,1,2\n3,2,0", ""),
        ("sep=;\nPeer #1;Peer #2\n0;1\n1;2\n2;0\n", ""),
        ("\"0,1\"\n\"1,2\"\n\"2,0\"", ""),
        (",,\nsource,target,\n0,1,\n,,\n1,2,,\n \"\",\"\" \n2,0\n;;\n,, # the end\n", ""),
        (
            "id,src,top_speed,dst\n5,0,9,1\n6,1,9,2\n7,2,9,0\n",
            "columns `id` and `top_speed` are not used",
        ),
        ("source target\n0 1 # the first\n1,2\n2 0\n0 2\n", ""),
    ];
    assert_alike(reading, "0 1\n1 2\n2 0", &cases);
    assert_refused(reading, &[("0;1.000", "line 1: `1.000` can be 1000 or 1")]);
}

#[test]
fn errors_name_the_invalid_line() {
    let cases = [
        ("0 1\n0", "line 2: expected the numbers of two nodes, such as `0 17`, got `0`"),
        ("0 one", "line 1: expected the numbers of two nodes, such as `0 17`, got `0 one`"),
        ("id x y\n5 0 1", "line 1: expected a column called `source`, got `id`, `x`"),
        ("node,degree\n0,1", "line 1: expected a column called `source`"),
        ("one two\ntwo three", "line 1: expected a column called `source`"),
        ("source,target", "line 1: no link"),
        ("0 -1", "line 1: expected the numbers of two nodes"),
        ("0 1.5", "line 1: expected the numbers of two nodes"),
        ("0 1.00000000000000000000001", "line 1: expected the numbers of two nodes"),
        ("0,1\n,2", "line 2: expected the numbers of two nodes"),
        ("0,1\n#N/A,2", "line 2: expected the numbers of two nodes"),
        ("[[0, 1], [1, 2]]", "line 1: expected the numbers of two nodes"),
        ("0-1\n1 2", "line 1: expected the numbers of two nodes"),
        (
            "0 1\n1 \u{1a}",
            "line 2: expected the numbers of two nodes, such as `0 17`, got `1 \\u{1a}`",
        ),
        ("0 2000", "line 1: expected numbers below 2000, the number of nodes, got `0 2000`"),
        ("0 99999999999", "line 1: expected numbers below 2000"),
        ("\n1 1", "line 2: expected two different nodes, got `1 1`"),
        ("from to\n1 2 5", "line 2: expected 2 columns, got `1 2 5`"),
    ];
    assert_refused(reading, &cases);
}

#[test]
fn the_limit_counts_each_link_once_and_is_checked_while_reading() {
    let star = |links: u32| (1..=links).map(|peer| format!("0 {peer}\n")).collect::<String>();
    assert!(reading(&star(100).repeat(3)).is_ok());
    assert_refused(
        reading,
        &[(&(star(101) + "never read"), "line 101: a network has at most 100")],
    );
}
