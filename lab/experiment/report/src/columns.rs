//! The records as Parquet, with the same rows and columns as `records.csv`. Labels on axes are
//! strings, metrics are floating-point numbers, and missing values are null. The file is not
//! compressed.

use std::sync::Arc;

use parquet::basic::{LogicalType, Repetition, Type as Physical};
use parquet::data_type::{ByteArray, ByteArrayType, DoubleType, Int64Type};
use parquet::errors::Result;
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::types::Type;
use synod_experiment::folder::Results;

/// The metrics of all runs, one row per run.
pub(crate) fn records(results: &Results) -> Vec<u8> {
    write(results).expect("writing to memory does not fail, and all columns have the same length")
}

fn write(results: &Results) -> Result<Vec<u8>> {
    let records = &results.records;
    let axes = &results.experiment.axes;
    let metrics = &results.manifest.metrics;
    let mut fields = Vec::new();
    for axis in axes {
        fields.push(field(
            &axis.name,
            Physical::BYTE_ARRAY,
            Some(LogicalType::String),
            Repetition::REQUIRED,
        )?);
    }
    fields.push(field(
        "seed",
        Physical::INT64,
        Some(LogicalType::integer(64, false)),
        Repetition::REQUIRED,
    )?);
    for metric in metrics {
        fields.push(field(&metric.name, Physical::DOUBLE, None, Repetition::OPTIONAL)?);
    }
    let schema = Arc::new(Type::group_type_builder("records").with_fields(fields).build()?);
    let mut writer = SerializedFileWriter::new(Vec::new(), schema, Default::default())?;
    let mut group = writer.next_row_group()?;
    let mut write_column =
        |write_values: &dyn Fn(&mut SerializedColumnWriter<'_>) -> Result<usize>| -> Result<()> {
            let mut column = group.next_column()?.expect("the schema has this column");
            write_values(&mut column)?;
            column.close()
        };
    for index in 0..axes.len() {
        let texts: Vec<ByteArray> =
            records.iter().map(|record| record.cell[index].as_str().into()).collect();
        write_column(&|column| column.typed::<ByteArrayType>().write_batch(&texts, None, None))?;
    }
    let seeds: Vec<i64> = records.iter().map(|record| record.seed as i64).collect();
    write_column(&|column| column.typed::<Int64Type>().write_batch(&seeds, None, None))?;
    for metric in metrics {
        let values: Vec<Option<f64>> =
            records.iter().map(|record| record.figures.get(&metric.name).copied()).collect();
        // Definition level 1 marks a value, and 0 a null.
        let definition_levels: Vec<i16> =
            values.iter().map(|value| i16::from(value.is_some())).collect();
        let present: Vec<f64> = values.into_iter().flatten().collect();
        write_column(&|column| {
            column.typed::<DoubleType>().write_batch(&present, Some(&definition_levels), None)
        })?;
    }
    group.close()?;
    writer.into_inner()
}

fn field(
    name: &str,
    physical: Physical,
    logical: Option<LogicalType>,
    repetition: Repetition,
) -> Result<Arc<Type>> {
    let builder = Type::primitive_type_builder(name, physical)
        .with_repetition(repetition)
        .with_logical_type(logical);
    builder.build().map(Arc::new)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use parquet::file::reader::{FileReader as _, SerializedFileReader};
    use parquet::record::Field;
    use synod_experiment::Experiment;
    use synod_experiment::folder::{ComputerInfo, Manifest};
    use synod_experiment::record::RunRecord;
    use synod_experiment::summary::{Better, Metric, Platform};

    use super::*;
    use crate::table;

    fn results() -> Results {
        let text = "name = \"two\"\nsearch = { mode = \"chord\", queries = 5 }\n\
                    [[axes]]\nname = \"peers\"\nfields = [\"peers\"]\nvalues = [64, 128]\n";
        let metric = |name| Metric::new(name, "s", "made up for this test", Better::Less);
        let record = |peers: &str, seed: u64, figures: &[(&str, f64)]| RunRecord {
            cell: vec![peers.to_owned()],
            seed,
            figures: figures.iter().map(|(name, figure)| ((*name).to_owned(), *figure)).collect(),
            ..RunRecord::default()
        };
        let manifest = Manifest {
            version: "0".into(),
            commit: "none".into(),
            command: Vec::new(),
            place: Platform::Simulated,
            metrics: vec![metric("hops_mean"), metric("time_mean")],
            machine: ComputerInfo::this(),
            begun: "2026-01-31T12:00:00Z".into(),
            ended: None,
            origin: Default::default(),
        };
        let records = vec![
            record("64", 1, &[("hops_mean", 3.25), ("time_mean", 0.1)]),
            record("128", u64::MAX, &[("time_mean", 0.2)]),
        ];
        let experiment = Experiment::parse(text).expect("the experiment is valid");
        Results { experiment, manifest, records, costs: Vec::new(), failures: Vec::new() }
    }

    #[test]
    fn the_file_can_be_read_and_has_the_same_columns_as_the_csv() {
        let results = results();
        let bytes = records(&results);
        assert_eq!(bytes, records(&results), "equal records must give equal bytes");
        let mut file = tempfile::tempfile().expect("a temporary file can be created");
        file.write_all(&bytes).expect("the file can be written");
        let reader = SerializedFileReader::new(file).expect("the file is valid Parquet");
        let rows: Vec<Vec<(String, Field)>> = reader
            .get_row_iter(None)
            .expect("the rows can be read")
            .map(|row| {
                row.expect("the row can be read")
                    .get_column_iter()
                    .map(|(name, field)| (name.clone(), field.clone()))
                    .collect()
            })
            .collect();
        let fields =
            |row: usize| rows[row].iter().map(|(_, field)| field.clone()).collect::<Vec<_>>();
        assert_eq!(
            fields(0),
            [Field::Str("64".into()), Field::ULong(1), Field::Double(3.25), Field::Double(0.1)]
        );
        assert_eq!(
            fields(1),
            [Field::Str("128".into()), Field::ULong(u64::MAX), Field::Null, Field::Double(0.2)]
        );
        assert_eq!(rows.len(), 2);
        let names: Vec<&str> = rows[0].iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(table::records(&results).lines().next(), Some(names.join(",").as_str()));
    }
}
