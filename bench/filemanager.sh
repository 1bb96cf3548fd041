#!/usr/bin/env bash
# Measures how long Nautilus takes to open a synced directory of 10,000 files, with and without the extension, in turns.
# It prints the seconds until the files are on the screen and until Nautilus is idle, Nautilus's processor time until
# each, and that of the daemon and resonate file-manager together.
#
#	go build ./cmd/resonate && .ci/with-desktop bench/filemanager.sh ./resonate [ROUNDS]
set -euo pipefail
resonate=~/resonate
install "$1" "$resonate"
readonly FILES=10000

mkdir -p ~/shared/large ~/peer
for ((i = 0; i < FILES; i++)); do echo "$i" >~/shared/large/"file $i.txt"; done
"$resonate" -dir ~/peer -port 7001 2>/dev/null &
"$resonate" -dir ~/shared -port 7002 -peer 127.0.0.1:7001 2>/dev/null &
daemon=$!
until [ -e ~/peer/large ] && "$resonate" wait -dir ~/shared >/dev/null 2>&1; do sleep 1; done

# ticks PID...: prints their processor time, in hundredths of a second.
ticks() { for pid; do cat "/proc/$pid/stat"; done | awk '{ sum += $14 + $15 } END { print sum }'; }

now() { echo $((${EPOCHREALTIME/./} / 10000)); }

# await_idle PID: prints when the process was last busy, once it has rested for two seconds.
await_idle() {
	local before=0 used busy
	busy=$(now)
	while (($(now) - busy < 200)); do
		sleep 0.2
		used=$(ticks "$1")
		((used - before < 3)) || busy=$(now)
		before=$used
	done
	echo "$busy"
}

# second_icon prints the number of colours at the place of the second file's icon.
second_icon() { import -silent -window root -crop 64x64+565+150 png:- | identify -format %k -; }

# measure NAME: opens the directory once, in a Nautilus that is already running.
measure() {
	local nautilus others begin used beside shown until_shown idle
	nautilus ~/shared 2>/dev/null &
	nautilus=$!
	xdotool search --sync --onlyvisible --name '^shared$' >/dev/null
	await_idle $nautilus >/dev/null
	xdotool mousemove 440 190 click 1
	await_idle $nautilus >/dev/null
	others="$daemon $(pgrep -P $nautilus || true)"
	begin=$(now) used=$(ticks $nautilus) beside=$(ticks $others)
	xdotool key Return
	until (($(second_icon) > 10)); do sleep 0.05; done
	shown=$(now) until_shown=$(ticks $nautilus) idle=$(await_idle $nautilus)
	echo "$1 $((shown - begin)) $((idle - begin)) $((until_shown - used)) $(($(ticks $nautilus) - used)) $(($(ticks $others) - beside))" |
		awk '{ printf "%-8s shown %.2f  idle %.2f  Nautilus %.2f, then %.2f  resonate %.2f\n", $1, $2 / 100, $3 / 100, $4 / 100, $5 / 100, $6 / 100 }'
	import -silent -window root "$RESONATE_PICTURES/open-$1.png"
	kill $nautilus
	wait $nautilus || true
}

for ((round = 0; round < ${2:-5}; round++)); do
	DISPLAY='' DBUS_SESSION_BUS_ADDRESS='' "$resonate" desktop install >/dev/null
	measure with
	"$resonate" desktop uninstall >/dev/null
	measure without
done
