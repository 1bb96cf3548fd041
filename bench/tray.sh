#!/usr/bin/env bash
# Measures the tray at rest. Two hosts share ten folders, and one of them has a tray. Run it at the root of the repository:
#
#	go build ./cmd/resonate && .ci/with-desktop bench/tray.sh ./resonate [SECONDS]
set -euo pipefail
program=$(realpath "$1") seconds=${2:-600}
on() { (cd ~/"$1" && HOME=~/$1 exec env -u XDG_RUNTIME_DIR "$program" "${@:2}"); }
retry() { for _ in {1..300}; do "$@" >/dev/null 2>&1 && return || sleep 0.2; done && "$@"; }
field() { on "$1" status "$2" -json | sed -n "s/^  \"$3\": \(.*\),/\1/p"; }

for machine in desktop laptop; do
	mkdir ~/$machine
	on $machine config set -machine name=$machine listen=127.0.0.1 >/dev/null
done
for folder in f{0..9}; do
	mkdir ~/desktop/$folder
	for file in {1..20}; do echo "$file" >~/desktop/$folder/"$file"; done
	on desktop start $folder >/dev/null 2>&1
done
read -r _ _ address code _ < <(on desktop invite -dir f0 | grep 'resonate join')
on laptop join "127.0.0.1:${address##*:}" "$code" -dir f0 -no-daemon >/dev/null 2>&1
on laptop start f0 >/dev/null 2>&1
for folder in f{1..9}; do
	retry on desktop offer laptop -dir $folder
	retry on laptop offers accept $folder -dir $folder -yes
done
HOME=~/laptop env -u XDG_RUNTIME_DIR "$program" tray &
declare -A pids=([tray]=$! ['host with the tray']=$(field laptop f0 pid) ['host without']=$(field desktop f0 pid)) before
sleep 60 # the hosts return memory, and elect the lock service

# used PID prints the processor time of all threads in nanoseconds, and how often one has begun to run.
used() { cat /proc/"$1"/task/*/schedstat | awk '{ time += $1; runs += $3 } END { printf "%.0f %d", time, runs }'; }
for name in "${!pids[@]}"; do before[$name]=$(used "${pids[$name]}"); done
sleep "$seconds"
for name in "${!pids[@]}"; do
	echo "${before[$name]} $(used "${pids[$name]}")" | awk -v name="$name" '{ printf "%s: %.1f ms, %d wake-ups,", name, ($3 - $1) / 1e6, $4 - $2 }'
	awk '/^(Rss|Pss|Anonymous):/ { printf " %s %.1f MiB", $1, $2 / 1024 } END { print "" }' /proc/"${pids[$name]}"/smaps_rollup
done
on laptop status -all | tail -n 3
