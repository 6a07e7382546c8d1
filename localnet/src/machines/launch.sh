# shellcheck shell=sh
# Installs the program that arrives on standard input, unless the machine has it, and runs its
# supervisor. ssh.rs joins the lines, so every command ends with a semicolon.
fail() { echo "$*" >&2; exit 1; };
read -r digest bytes system;
read -r folder;
[ "$(uname -sm)" = "$system" ] || fail "it is $(uname -sm), but this synod is built for $system";

umask 077;
export SYNOD_MACHINE_DIR="${folder:-${SYNOD_MACHINE_DIR:-/var/tmp}}";
base="$SYNOD_MACHINE_DIR/synod-$(id -u)";
mkdir -p "$base" || fail "give the host another folder=";
[ -L "$base" ] && fail "$base is a link";
[ -O "$base" ] || fail "$base belongs to another user";
cd "$base" || exit;

program="$PWD/program-$digest/synod";
[ -x "$program" ] || {
    mkdir -p "program-$digest" || exit;
    echo "synod says: missing";
    head -c "$bytes" >"$program.$$";
    [ $(($(wc -c <"$program.$$"))) = "$bytes" ] || {
        rm -f "$program.$$";
        fail "synod could not be copied to $base";
    };
    chmod 700 "$program.$$" && mv -f "$program.$$" "$program";
};
"$program" --version </dev/null >/dev/null || {
    rm -rf "program-$digest";
    fail "synod cannot run in $base";
};
echo "synod says: ready";
# Without `exec`, the supervisor stays when this shell is killed.
"$program" machine;
exit;
