//! Reads what Slurm's commands print. Sites wrap these commands, and print banners around their
//! answers, so a line counts only if it has the form of an answer.

use std::process::Output;

use super::SlurmJob;

/// The job in the output of `sbatch`: the last line that is `ID` or `ID;CLUSTER`, or what `sbatch`
/// prints if a wrapper drops `--parsable`.
pub(super) fn job(output: &str, tasks: usize) -> Option<SlurmJob> {
    output.lines().rev().map(str::trim).find_map(|line| {
        let sentence = line.strip_prefix("Submitted batch job ");
        let parts = sentence.map_or(line.split_once(';'), |it| it.split_once(" on cluster "));
        let id = parts.map_or(sentence.unwrap_or(line), |(id, _)| id);
        let cluster = parts.map(|(_, cluster)| cluster.to_owned());
        let is_job = !id.is_empty()
            && id.bytes().all(|byte| byte.is_ascii_digit())
            && cluster.as_ref().is_none_or(|it| !it.is_empty() && !it.contains(' '));
        is_job.then(|| SlurmJob { id: id.to_owned(), cluster, tasks })
    })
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
    fn a_banner_is_no_task() {
        let output = format!("{BANNER}CLUSTER: big\nRUNNING: None\nPENDING: Priority\n");
        assert_eq!(task_states(&output), ["RUNNING", "PENDING: Priority"]);
    }
}
