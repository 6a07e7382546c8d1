# shellcheck shell=bash disable=SC2154
# Runs the supervisor of $program for $network on each machine of a Slurm job. Each has a step of
# its own, so that a machine that fails ends no other.
cd "$network/machines/job" || exit
scontrol show hostnames "$SLURM_JOB_NODELIST" >.machines && mv .machines machines || exit
while read -r machine; do
    {
        srun --nodes=1 --ntasks=1 --ntasks-per-node=1 --nodelist="$machine" --cpu-bind=none \
            "$program" machine --job "$network" </dev/null >"$machine.log" 2>&1
        touch "$machine.ended"
    } &
done <machines
wait
