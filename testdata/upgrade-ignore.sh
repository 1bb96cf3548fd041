#!/usr/bin/env bash
# An upgrade stops no synced path, and starts no ignored one. TestUpgrade runs it. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-ignore.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop
ln -s "$OLD" "$hosts/bin/released"
desktop=$hosts/desktop/shared laptop=$hosts/laptop/shared

up() { in_background "$1" "$1.log" "$2" -dir shared; }
# write FOLDER TEXT FILE...
write() { for file in "${@:3}"; do mkdir -p "$(dirname "$1/$file")" && echo "$2" >"$1/$file"; done; }
has() { for file in "${@:3}"; do grep -x "$2" "$1/$file" || return 1; done; }
lacks() { for file in "${@:2}"; do [ ! -e "$1/$file" ] || { echo "$1/$file exists" >&2; return 1; }; done; }
settle() { on "$1" resonate wait -dir shared -timeout 60s; }
# both_ways TEXT: each machine's edits of the synced files reach the other, and no ignored file does.
both_ways() {
	write "$desktop" "$1 there" "${synced[@]}" "${ignored[@]}"
	until_true 60 "$1: the desktop's edits arrive" has "$laptop" "$1 there" "${synced[@]}"
	write "$laptop" "$1 back" "${synced[@]}"
	until_true 60 "$1: the laptop's edits arrive" has "$desktop" "$1 back" "${synced[@]}"
	settle desktop
	lacks "$laptop" "${ignored[@]}"
}

synced=(app/notes repo/readme kept.txt)
# By this machine's pattern, by letter case, by another program's syntax, and as the backup of an ignored file.
ignored=(server.pem app/Build/out app/ID.KEY repo/A.LOG old.bak cache/page plan.odt 'plan.odt.~1~' a.txt)
write "$desktop" first "${synced[@]}" "${ignored[@]}"
printf '%s\n' '#include .gitignore' build/ '*.key' '*.{bak,tmp}' '(?d)cache' plan.odt '*.txt' '!kept.txt' >"$desktop/.resonateignore"
echo '*.log' >"$desktop/repo/.gitignore"
git init -q "$desktop/repo"
git -C "$desktop/repo" config core.ignoreCase true
on desktop released ignore '*.pem' -dir shared
in_background desktop desktop.log released invite -dir shared
until_true 60 "the release invites" grep 'resonate join' "$hosts/desktop.log"
in_background laptop laptop.log released $(grep -om1 'join [^ ]* [^ ]*' "$hosts/desktop.log") -dir shared
until_true 60 "the laptop has joined" has "$laptop" first "${synced[@]}"

down desktop TERM
up desktop resonate
both_ways "beside the release"

down laptop TERM
up laptop resonate
both_ways "both upgraded"
