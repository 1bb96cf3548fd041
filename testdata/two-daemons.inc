# What day.sh and watchers.sh share: two daemons, "laptop" and "server", in namespaces of their own. The script sets
# the array SERVER to the command that runs the server's program, and may set RESONATE for the laptop's.
set -euo pipefail
[ -n "${INSIDE:-}" ] || INSIDE=1 exec unshare --mount --net --pid --fork --kill-child --mount-proc bash "$0" "$@"
ip link set lo up
work=$(mktemp -d)
cd "$work"
mounts=()
trap 'kill $(jobs -p) 2>/dev/null || true; wait; cd /; [ ${#mounts[@]} = 0 ] || umount -l "${mounts[@]}"; rm -rf "$work"' EXIT
export HOME=$work/home
unset XDG_STATE_HOME XDG_CONFIG_HOME XDG_RUNTIME_DIR
umask 022
declare -A pid

fail() {
	tail -n 20 "$work"/*.log >&2
	echo "FAILED: $*" >&2
	exit 1
}

# eventually WHAT COMMAND...: waits until a command succeeds.
eventually() {
	local end=$((SECONDS + 60))
	until "${@:2}" >"$work/last.log" 2>&1; do
		[ $SECONDS -lt $end ] || fail "$1"
		sleep 0.05
	done
}

laptop() { "$RESONATE" "$1" -dir "$work/laptop" "${@:2}"; }
server() { "${SERVER[@]}" "$1" -dir "$work/server/" "${@:2}"; }

start_laptop() { "$RESONATE" -dir laptop -port 7001 -peer localhost:7002 >>laptop.log 2>&1 & pid[laptop]=$!; }
start_server() { "${SERVER[@]}" -dir server/ -port 7002 -peer localhost:7001 >>server.log 2>&1 & pid[server]=$!; }
stop() { kill "${pid[$1]}" && wait "${pid[$1]}" || fail "$1 has not stopped in good order"; }

# listing FOLDER: prints the names, kinds, modes and links, and the sizes and dates of the files.
listing() { (cd "$1" && find . -mindepth 1 -name .resonate -prune -o -type f -printf '%p %m %s %Ts\n' -o -printf '%p %y %m %l\n' | sort); }

# synced STEP: waits for both daemons, and compares the folders.
synced() {
	eventually "$1: the laptop does not get in sync" laptop wait -timeout 20s
	eventually "$1: the server does not get in sync" server wait -timeout 20s
	diff -r --no-dereference -x .resonate laptop/ server/ || fail "$1: the contents differ"
	diff <(listing laptop) <(listing server) || fail "$1: the metadata differ"
}

# published_by_server lists the changes that the server has published, and fails if there are none.
published_by_server() { server audit | grep -w published; }

sent_nothing_back() { ! published_by_server >echo.log || fail 'the server has sent changes back'; }
