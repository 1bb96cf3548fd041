#!/usr/bin/env bash
# Runs docs/guide.md on four machines. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/guide.sh
#
# Each line with a prompt is typed at a terminal, with the last invitation's code for CODE, and "y" for any question.
# It must succeed, and print the lines below it, in which "..." matches any text. A command that only looks is repeated
# until it does.
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
guide=$(dirname "${BASH_SOURCE[0]}")/../docs/guide.md

hosts_up desktop laptop server anna
# host -supervise runs the program by its real path, and a test binary is the program only by this name.
cp --remove-destination "$RESONATE" "$hosts/bin/resonate"
declare -A cd_line=([desktop]=cd [laptop]=cd [server]=cd [anna]=cd)
only_looks='^(cat|ls|test)( |$)|^resonate (status|history|conflicts|offers|machines)$'
may_ask='^resonate (join|remove|machines remove) '
echo y >"$hosts/yes"
output=$hosts/output.log
code=
steps=0

# typed HOST COMMAND [LINE...]: runs a command at a terminal, and checks that it prints the lines.
typed() {
	local want pattern input=/dev/null
	if [[ $2 =~ $may_ask ]]; then input=$hosts/yes; fi # script waits two seconds for input that nobody reads
	TERM=dumb SHELL=/bin/bash on "$1" timeout 120 script -qfec "${cd_line[$1]}; $2" /dev/null <"$input" |
		tr -d '\r' >"$output" || return
	for want in "${@:3}"; do
		pattern=$(sed -E 's/ ?\.\.\. ?/.*/g' <<<"$want")
		grep -qx -- "$pattern" "$output" || { echo "want the line: $want" >&2; return 1; }
	done
}

# step HOST COMMAND [LINE...]
step() {
	local command=${2/CODE/$code}
	echo "$1\$ $command"
	steps=$((steps + 1))
	if [[ $command =~ ^cd( |$) ]]; then
		cd_line[$1]=$command
	elif [[ $command == *' &' ]]; then
		in_background "$1" "$1.log" bash -c "${command% &}"
	elif [[ $command =~ $only_looks ]]; then
		until_true 60 "$command" typed "$@"
	else
		typed "$1" "$command" "${@:3}"
	fi
	if [[ $command == 'resonate invite'* ]]; then
		code=$(grep -m 1 -oE '[0-9A-Z]{4}(-[0-9A-Z]{4}){7}' "$output")
	fi
}

prompt='^    ([a-z]+)\$ (.*)'
pending=()
while IFS= read -r -u 3 line; do
	if [ ${#pending[@]} -gt 0 ]; then
		if [[ $line == '    '* && ! $line =~ $prompt ]]; then
			pending+=("${line:4}")
			continue
		fi
		step "${pending[@]}" 3<&-
		pending=()
	fi
	if [[ $line =~ $prompt ]]; then pending=("${BASH_REMATCH[@]:1}"); fi
done 3< <(sed -E 's/^<!-- (.*) -->$/    \1/' "$guide"; echo)
[ "$steps" -ge 50 ] || { echo "found only $steps commands in the guide" >&2; exit 1; }
