# shellcheck shell=bash disable=SC2154
# Runs the supervisor of $program for $network on each machine of a Slurm job. Each has a step of
# its own, so that a machine that fails ends no other.
cd "$network/machines/job" || exit
scontrol show hostnames "$SLURM_JOB_NODELIST" >.machines && mv .machines machines || exit

supervise() {
    srun --nodes=1 --ntasks=1 --ntasks-per-node=1 --nodelist="$1" --cpu-bind=none \
        "$program" machine --job "$network" </dev/null >>"$1.log" 2>&1
}

# The job ends with this script, which must therefore outlast a SIGTERM.
trap 'scancel --quiet --signal=TERM "$SLURM_JOB_ID"' TERM
while read -r machine; do
    {
        trap : TERM
        # srun answers SIGTERM by killing its task. A second one then returns the stores.
        supervise "$machine" || { [[ -e $machine.json ]] && supervise "$machine"; }
        touch "$machine.ended"
    } &
done <machines
until wait; do :; done
