# shellcheck shell=bash
# What the tests on scripts/support/cluster share. A script that sources this file is run again in a
# new cluster, unless it is in one.
[[ -n ${SYNOD_CLUSTER:-} ]] || exec "$(dirname "$0")/../support/cluster" "$(realpath "$0")" "$@"

fail() {
    echo "${0##*/}: $*" >&2
    { sinfo --Node --long; squeue; tail -n 20 /mnt/etc/controller.log ./*.out; } >&2 || true
    exit 1
}

# Waits up to three minutes until a command succeeds.
await() {
    local deadline=$((SECONDS + 180))
    until "$@"; do
        ((SECONDS < deadline)) || fail "timeout while waiting for: $*"
        sleep 0.2
    done
}

# Runs `synod` and checks its exit code. Its output is in last.out.
expect() {
    local code=$1
    shift
    local got=0
    synod "$@" >last.out 2>&1 || got=$?
    [[ $got == "$code" ]] || fail "exit code $got instead of $code: synod $*"
}

# Checks that the last output matches a pattern.
said() { grep -qE -e "$1" last.out || fail "the output lacks: $1"; }
