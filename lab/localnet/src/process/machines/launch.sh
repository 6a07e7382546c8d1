# shellcheck shell=sh
# Installs the program that arrives on standard input, unless the machine has it, and runs its
# supervisor. ssh.rs joins the lines, so every command ends with a semicolon.
fail() { echo "$*" >&2; exit 1; };
read -r digest bytes system;
read -r version;
# The folder comes as texts and the names of variables in turn.
folder=;
while IFS= read -r text && folder="$folder$text" && read -r name && [ -n "$name" ]; do
    value=$(printenv "$name");
    [ -n "$value" ] || fail "its folder= has the variable $name, which is not set there";
    folder="$folder$value";
done;
case $folder in "" | /*) ;; *) fail "its folder $folder does not begin with /" ;; esac;
advice="add program=/PATH to its line of the hosts, with a synod of this release for $(uname -sm)";
[ -z "$system" ] || [ "$(uname -sm)" = "$system" ] ||
    fail "it is $(uname -sm), but this synod is built for $system; $advice";

umask 077;
export SYNOD_MACHINE_DIR="${folder:-${SYNOD_MACHINE_DIR:-/var/tmp}}";
base="$SYNOD_MACHINE_DIR/synod-$(id -u)";
mkdir -p "$base" || fail "give the host another folder=";
[ -L "$base" ] && fail "$base is a link";
# shellcheck disable=SC3067 # POSIX lacks -O, but dash, bash and BusyBox have it.
[ -O "$base" ] || fail "$base belongs to another user";
cd "$base" || exit;

program="$PWD/program-$digest/synod";
draft=;
# A program that was there before may belong to a running network.
discard() { [ -z "$draft" ] || rm -f "$program"; };
[ -x "$program" ] || {
    mkdir -p "program-$digest" || exit;
    draft=$(mktemp "$program.XXXXXX") || exit;
    echo "synod says: missing";
    head -c "$bytes" >"$draft";
    [ $(($(wc -c <"$draft"))) = "$bytes" ] || {
        rm -f "$draft";
        fail "synod could not be copied to $base";
    };
    chmod 700 "$draft";
    # Another login may have been faster, and may run its copy. A link replaces nothing.
    ln "$draft" "$program" 2>/dev/null || [ -x "$program" ] || mv -f "$draft" "$program";
    rm -f "$draft";
};
found=$("$program" --version </dev/null) || {
    discard;
    fail "synod cannot run in $base; give the host another folder=, or $advice";
};
[ -z "$version" ] || [ "$found" = "$version" ] || {
    discard;
    fail "its program= is ${found:-not synod}, but this is $version; name one of the same release";
};
echo "synod says: ready";
# Without `exec`, the supervisor stays when this shell is killed.
"$program" machine;
exit;
