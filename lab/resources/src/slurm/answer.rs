//! Reads what Slurm's commands print. Sites wrap these commands, and print banners around their
//! answers, so a line counts only if it has the form of an answer.

use std::process::Output;

use serde::de::Error as _;
use serde::{Deserialize as _, Deserializer};

use super::SlurmJob;

/// The job in the output of `sbatch`: the last line that is `ID` or `ID;CLUSTER`, or what `sbatch`
/// prints if a wrapper drops `--parsable`.
pub(super) fn job(output: &str, tasks: usize) -> Option<SlurmJob> {
    output.lines().rev().map(str::trim).find_map(|line| {
        let sentence = line.strip_prefix("Submitted batch job ");
        let parts = sentence.map_or(line.split_once(';'), |it| it.split_once(" on cluster "));
        let id = parts.map_or(sentence.unwrap_or(line), |(id, _)| id);
        let cluster = parts.map(|(_, cluster)| cluster.to_owned());
        let is_job = is_id(id) && cluster.as_deref().is_none_or(is_cluster);
        is_job.then(|| SlurmJob { id: id.to_owned(), cluster, tasks })
    })
}

/// Reads a job's id from a file. It becomes an argument of `scancel`, so it must be no option.
pub(super) fn stored_id<'de, D: Deserializer<'de>>(file: D) -> Result<String, D::Error> {
    let id = String::deserialize(file)?;
    if is_id(&id) { Ok(id) } else { Err(D::Error::custom("the id of a job must be a number")) }
}

/// Reads a job's cluster from a file. It becomes a part of commands that the user may copy.
pub(super) fn stored_cluster<'de, D: Deserializer<'de>>(
    file: D,
) -> Result<Option<String>, D::Error> {
    let cluster = Option::<String>::deserialize(file)?;
    if cluster.as_deref().is_none_or(is_cluster) {
        return Ok(cluster);
    }
    Err(D::Error::custom("the name of a cluster has only letters, digits and `._+-`"))
}

fn is_id(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_cluster(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|it| it.is_alphanumeric() || "._+-".contains(it))
}

/// The lines `STATE: REASON` in the output of `squeue`.
pub(super) fn task_states(output: &str) -> Vec<String> {
    let is_task = |line: &&str| line.split(':').next().is_some_and(|it| STATES.contains(&it));
    output.lines().map(str::trim).filter(is_task).map(|line| line.replace(": None", "")).collect()
}

/// All that a command has printed, as one line. Some sites give their reasons on standard output.
pub(super) fn printed(output: &Output) -> String {
    let texts = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    let lines = texts.iter().flat_map(|text| text.lines()).map(str::trim);
    lines.filter(|line| line.contains(char::is_alphanumeric)).collect::<Vec<_>>().join("; ")
}

/// The states and flags that `squeue` shows for `%T`.
const STATES: [&str; 29] = [
    "BOOT_FAIL",
    "CANCELLED",
    "COMPLETED",
    "COMPLETING",
    "CONFIGURING",
    "DEADLINE",
    "EXPEDITING",
    "FAILED",
    "LAUNCH_FAILED",
    "NODE_FAIL",
    "OUT_OF_MEMORY",
    "PENDING",
    "POWER_UP_NODE",
    "PREEMPTED",
    "RECONFIG_FAIL",
    "REQUEUED",
    "REQUEUE_FED",
    "REQUEUE_HOLD",
    "RESIZING",
    "RESV_DEL_HOLD",
    "REVOKED",
    "RUNNING",
    "SIGNALING",
    "SPECIAL_EXIT",
    "STAGE_OUT",
    "STOPPED",
    "SUSPENDED",
    "TIMEOUT",
    "UPDATE_DB",
];

#[cfg(test)]
mod tests {
    use super::*;

    const BANNER: &str = "-----\n Welcome; it is 2026\n\nNOTICE: 2 racks are down\n";

    #[test]
    fn the_id_of_a_job_is_found_between_banners() {
        for (answer, cluster) in [
            ("4711", None),
            ("4711;big\r", Some("big")),
            ("2026\n4711", None),
            ("Submitted batch job 4711", None),
            ("Submitted batch job 4711 on cluster big", Some("big")),
        ] {
            let job = job(&format!("{BANNER}{answer}\n{BANNER}"), 1).expect(answer);
            assert_eq!((job.id.as_str(), job.cluster.as_deref()), ("4711", cluster));
        }
        assert_eq!(job(BANNER, 1), None);
    }

    #[test]
    fn a_stored_job_holds_no_option_and_no_command() {
        let is_read = |id: &str, cluster: Option<&str>| {
            let job = serde_json::json!({ "id": id, "cluster": cluster, "tasks": 1 });
            serde_json::from_value::<SlurmJob>(job).is_ok()
        };
        assert!(is_read("4711", None) && is_read("4711", Some("big-2")));
        assert!(!is_read("--me", None));
        assert!(!is_read("4711", Some("big;id")));
    }

    #[test]
    fn a_banner_is_no_task() {
        let output = format!("{BANNER}CLUSTER: big\nRUNNING: None\nPENDING: Priority\n");
        assert_eq!(task_states(&output), ["RUNNING", "PENDING: Priority"]);
    }
}
