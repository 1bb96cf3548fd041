# What .ci/run, .ci/full and .ci/soak share: steps, tools, and the ways to run tests. They source it at the root of the
# repository.

export RESONATE_CI=1 # tests that skip on a machine without root, FUSE and the like fail instead
# As on a machine with Go alone, and as for the other systems: so nothing is compiled twice. The race detector needs cgo.
export CGO_ENABLED=0
export DBUS_SYSTEM_BUS_ADDRESS=disabled: # no daemon of a test reaches the machine's system bus
export GORACE=atexit_sleep_ms=0 # else each process with the race detector sleeps for a second when it exits
GOFLAGS="$(go env GOFLAGS) -trimpath" # so that a new clone, and a copy of a release, can use the build cache
export GOFLAGS

# A prefix that runs a command as an ordinary user, with loopback as its only network. The user's files are those of root.
readonly AS_A_USER=(unshare --net sh -c 'ip link set lo up && exec unshare --user --map-user=1000 --map-group=1000 "$@"' -)

work=$(mktemp -d)
trap 'jobs -p | xargs -r kill 2>/dev/null || true; rm -rf "$work"' EXIT
cache=${XDG_CACHE_HOME:-$HOME/.cache}/resonate
tools=$cache/bin # go install links a tool only if it has changed
PATH=$tools:$PATH:/usr/sbin:/sbin
failed=()

# log_of NAME: prints the path of the file that has the output of a step.
log_of() { echo "$work/${1//\//_}.log"; }

# step NAME COMMAND...: runs a command under a heading, and notes how long it took and whether it failed.
step() {
	local name=$1 begin=$SECONDS
	shift
	printf '\n=== %s\n' "$name"
	if "$@" 2>&1 | tee "$(log_of "$name")"; then
		printf -- '--- %s: ok, %d s\n' "$name" $((SECONDS - begin))
	else
		printf -- '--- %s: FAILED, %d s\n' "$name" $((SECONDS - begin))
		failed+=("$name")
	fi
}

# is_one_of WORD CHOICE...
is_one_of() { [[ " ${*:2} " = *" $1 "* ]]; }

# failed_steps prints each step that failed, with its last lines. The end of a long log is all that some CI systems show.
failed_steps() {
	local name
	for name in "${failed[@]}"; do
		printf '  %s\n' "$name"
		tail -5 "$(log_of "$name")" | cut -c1-400 | sed 's/^/      /'
	done
}

# failed_tests prints each test that failed, with the last of its messages.
failed_tests() {
	local file package name
	{ grep -H '"Action":"fail"' "$work"/tests.* || true; } | sed -nE 's/^([^:]*):.*"Package":"([^"]*)","Test":"([^"]*)".*/\1 \2 \3/p' | tail -6 |
		while read -r file package name; do
			printf '  %s  %s\n' "$package" "$name"
			grep -F "\"Package\":\"$package\",\"Test\":\"$name\",\"Output\"" "$file" | grep -v 'level=' |
				sed -nE 's/.*"Output":"( |\\t)*([a-z_]*_test\.go:.*)\\n".*/      \2/p' | tail -3 | cut -c1-300 || true
		done
}

# finish prints the 20 slowest tests, the chance failures and what failed, and exits.
finish() {
	if compgen -G "$work/tests.*" >/dev/null; then
		printf '\n=== the 20 slowest tests\n'
		sed -nE 's/.*"Package":"([^"]*)","Test":"([^"/]*)","Elapsed":([0-9.]+).*/\3 \1 \2/p' "$work"/tests.* | sort -rn |
			awk '!seen[$2, $3]++ && n++ < 20 { printf "%6.1f s  %s  %s\n", $1, $2, $3 }'
	fi
	if [ -s "$work/chance" ]; then
		printf '\n=== chance failures, with their logs\n'
		cat "$work/chance"
		grep '^CHANCE FAILURE' "$work/chance"
	fi
	if [ ${#failed[@]} -gt 0 ]; then
		printf '\nFAILED after %d s:\n' "$SECONDS"
		failed_steps
		! compgen -G "$work/tests.*" >/dev/null || failed_tests
		exit 1
	fi
	printf '\nAll passed in %d s.\n' "$SECONDS"
	exit
}

# These are large, and no test of the gate needs them.
readonly LARGE_TOOLS=(rclone:rclone /usr/lib/libreoffice/program/libswlo.so:libreoffice-writer-nogui /usr/lib/python3/dist-packages/uno.py:python3-uno
	qemu-arm-static:qemu-user-static sshfs:sshfs mergerfs:mergerfs gocryptfs:gocryptfs encfs:encfs
	inotifywait:inotify-tools minidlnad:minidlna lsyncd:lsyncd /usr/lib/python3/dist-packages/watchdog:python3-watchdog
	javac:default-jdk-headless /usr/share/java/jsch.jar:libjsch-java /usr/lib/python3/dist-packages/paramiko:python3-paramiko
	/usr/lib/python3/dist-packages/pykeepass:python3-pykeepass nft:nftables miniupnpd:miniupnpd-nftables)

# What .ci/with-desktop and its tests need.
readonly DESKTOP_TOOLS=(Xvfb:xvfb dbus-send:dbus-bin openbox:openbox xfce4-panel:xfce4-panel xfce4-notifyd-config:xfce4-notifyd
	xdotool:xdotool import:imagemagick /usr/share/icons/Adwaita:adwaita-icon-theme /usr/share/doc/librsvg2-common:librsvg2-common
	nautilus:nautilus /usr/share/doc/python3-nautilus:python3-nautilus nemo:nemo /usr/share/doc/nemo-python:nemo-python
	caja:caja /usr/share/doc/python3-caja:python3-caja)

# install_tools [FILE:PACKAGE...]: gets the programs that the steps need, from Debian's packages and as Go modules.
install_tools() {
	local pair packages=() sudo=()
	for pair in git:git strace:strace gcc:build-essential ip:iproute2 iptables:iptables script:bsdutils ssh:openssh-client \
		sftp:openssh-client sshd:openssh-server rsync:rsync pgrep:procps systemd-analyze:systemd mke2fs:e2fsprogs \
		mkfs.xfs:xfsprogs mkfs.btrfs:btrfs-progs sqlite3:sqlite3 stress-ng:stress-ng fio:fio chromium:chromium \
		unshare:util-linux setpriv:util-linux fusermount3:fuse3 mount.exfat-fuse:exfat-fuse mkfs.exfat:exfatprogs \
		curl:curl unzip:unzip ntfs-3g:ntfs-3g dbus-daemon:dbus-daemon setfattr:attr "$@"; do
		command -v "${pair%:*}" >/dev/null || [[ $pair = /* && -e ${pair%:*} ]] || packages+=("${pair#*:}")
	done
	[ "$(id -u)" = 0 ] || sudo=(sudo)
	if [ ${#packages[@]} -gt 0 ]; then
		"${sudo[@]}" apt-get update -q && "${sudo[@]}" apt-get install -q -y --no-install-recommends "${packages[@]}" || return
	fi
	go version &&
		GOBIN=$tools go install honnef.co/go/tools/cmd/staticcheck@v0.8.2 &&
		GOBIN=$tools go install gotest.tools/gotestsum@v1.13.0 &&
		go build -o "$work/retest" ./internal/test/retest
}

# compile_first [FLAG...] PACKAGE...: compiles tests, so that the compiler does not delay those that begin first.
compile_first() { go list -export -deps -test "$@" >/dev/null; }

# report COMMAND...: runs a command that ends in a "go test", and prints a line for each package and the output of each
# test that fails. No result comes from the cache, and no test runs twice. It sets events to the file that has the results.
report() {
	events=$(mktemp "$work/tests.XXXXXX")
	gotestsum --format pkgname --format-hide-empty-pkg --hide-summary "${HIDE-skipped}" --jsonfile "$events" --raw-command -- "$@" -count=1 -json
}

# measure COMMAND...: is report, but a test that fails in real time runs ten more times: see internal/test/retest.
measure() { report "$@" || "$work/retest" "$events" "$work/chance" "$@"; }

# at LEVEL RUNNER COMMAND...: runs tests at the level slow, e2e or soak, through report or measure. Unlike the build tag,
# the variable has nothing compiled again. If it does not reach a test, that test skips, and this fails.
at() { RESONATE_TEST_LEVEL=$1 "${@:2}" && ! grep -E "run (it|them) with -tags (slow|$1)" "$events"; }

# run_listed RUNNER LEVEL [PREFIX...]: runs the tests that its input lists, as .ci/levels does, through report or measure.
# The daemons of cmd/resonate fill the processors and would stall other tests, so it runs alone. The slow packages are
# late in the alphabet. They start first, so that none runs alone at the end.
run_listed() {
	local list test code=0
	list=$(cat) && [ -n "$list" ] || return
	test=(at "$2" "$1" "${@:3}" go test -vet=off -tags browser -timeout 60m)
	run_group "$(grep '^\./cmd/resonate ' <<<"$list")" "${test[@]}" -parallel "${DAEMON_TESTS:-8}" || code=1
	run_group "$(grep -v '^\./cmd/resonate ' <<<"$list")" "${test[@]}" || code=1
	return "$code"
}

# run_group LIST COMMAND...: adds the listed tests and their packages to a command, and runs it.
run_group() {
	[ -z "$1" ] || "${@:2}" -run "^($(cut -d' ' -f2 <<<"$1" | paste -sd'|'))\$" $(cut -d' ' -f1 <<<"$1" | sort -ru) </dev/null
}

# on_disk COMMAND...: gives the tests of a command a real disk: see InMemory in internal/test/level.
on_disk() { TMPDIR=${TMPDIR:-/tmp} "$@"; }

# in_gate prints the end-to-end tests that .ci/run runs.
in_gate() { grep '^\./' .ci/gate-tests; }

# under_wine RUNNER ARGUMENT...: runs "go test" for Windows, through report or measure.
under_wine() {
	at slow "$1" .ci/with-wine sh -c 'GOOS=windows exec go test -vet=off -short -exec "$RESONATE_TEST_WINE" "$@"' - "${@:2}"
}

# The simulator's generators, each with its number of fixed seeds. These begin at 101.
readonly FIXED_SEEDS=(TestRandomClusters:1000 TestRandomStores:200 TestRandomMoves:200 TestRandomCompetingMoves:40 TestRandomMixes:500 TestOneWriter:200
	TestRandomEditors:400 TestRandomReaders:200 TestRandomDatabases:200 TestRandomSilences:40 TestRandomPrivate:400 TestRandomGuests:400
	TestRandomFleets:20)

# fixed_seeds HALF: runs the first (0) or the second (1) half of each generator's fixed seeds.
fixed_seeds() {
	local row runs code=0
	for row in "${FIXED_SEEDS[@]}"; do
		runs=$((${row#*:} / 2))
		report go test -vet=off -timeout 0 ./internal/test/sim -run "^${row%:*}\$" -sim-seed $((101 + $1 * runs)) -sim-runs "$runs" -sim-workers 2 || code=1
	done
	return "$code"
}

# build_release builds the newest release's program and its tests of cmd/resonate in $work/release, unless they are there.
build_release() {
	local old=$work/release
	[ ! -x "$old/resonate.test" ] || return 0
	mkdir -p "$old" && git archive "$(cat .ci/release)" | tar -x -C "$old" &&
		go build -C "$old" -ldflags=-w -o resonate ./cmd/resonate &&
		go test -C "$old" -vet=off -ldflags=-w -c -o resonate.test ./cmd/resonate
}

# with_release PATTERN: runs tests of cmd/resonate in which some nodes are the newest release.
with_release() {
	build_release && at e2e measure go test -vet=off ./cmd/resonate -run "^($1)\$" -parallel 4 -old-release "$work/release/resonate"
}
