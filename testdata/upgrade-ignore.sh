#!/usr/bin/env bash
# An upgrade stops no synced path, and starts no ignored one, although patterns ignore more now. TestUpgrade runs it. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-ignore.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop newcomer
ln -s "$OLD" "$hosts/bin/released"
desktop=$hosts/desktop/shared laptop=$hosts/laptop/shared newcomer=$hosts/newcomer/shared

up() { in_background "$1" "$1.log" "$2" -dir shared; }
says() { grep -F "$2" <<<"$(on "$1" resonate status -dir shared "${@:3}")"; }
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

# By letter case, by another program's syntax, and as the lock or backup of an ignored file.
synced=(SERVER.PEM app/Build/notes app/ID.KEY repo/A.LOG old.bak cache/page '.~lock.plan.odt#' 'plan.odt.~1~' A.txt)
ignored=(server.pem app/build/out app/id.key repo/b.log plan.odt plan.odt~ a.txt)
write "$desktop" first "${synced[@]}" "${ignored[@]}" .local/share/Trash/files/binned
printf '%s\n' '#include .gitignore' build/ '*.key' '*.{bak,tmp}' '(?d)cache' plan.odt '*.txt' '!A.txt' >"$desktop/.resonateignore"
echo '*.log' >"$desktop/repo/.gitignore"
git init -q "$desktop/repo"
git -C "$desktop/repo" config core.ignoreCase true
on desktop released ignore '*.pem' -dir shared
in_background desktop desktop.log released invite -dir shared
until_true 60 "the release invites" grep 'resonate join' "$hosts/desktop.log"
in_background laptop laptop.log released $(grep -om1 'join [^ ]* [^ ]*' "$hosts/desktop.log") -dir shared
until_true 60 "the laptop has joined" has "$laptop" first "${synced[@]}" .local/share/Trash/files/binned

down desktop TERM
up desktop resonate
until_true 60 "the stopped trash is named" says desktop "this trash is no longer synced"
ignored+=(NEW.PEM app/BUILD/out repo/C.LOG new.bak 'plan.odt.~2~')
both_ways "beside the release"
says desktop NEW.PEM

# The release sends a name that the upgraded machine ignores.
write "$laptop" theirs LATE.KEY
until_true 60 "the desktop names what it leaves out" says desktop LATE.KEY
settle desktop

down laptop TERM
up laptop resonate
both_ways "both upgraded"

write "$laptop" later app/Build/new
until_true 60 "a new file in a synced directory arrives" has "$desktop" later app/Build/new
mv "$laptop/app" "$laptop/site"
until_true 60 "a renamed directory arrives whole" has "$desktop" "both upgraded back" site/Build/notes site/ID.KEY
settle desktop
lacks "$laptop" {app,site}/{build,BUILD,id.key}

# A new machine has no such history. It names what it leaves out, and deletes nothing.
in_background desktop invite.log resonate invite -dir shared
until_true 60 "the desktop invites" grep 'resonate join' "$hosts/invite.log"
in_background newcomer newcomer.log resonate $(grep -om1 'join [^ ]* [^ ]*' "$hosts/invite.log") -dir shared
until_true 60 "the newcomer has joined" has "$newcomer" "both upgraded back" SERVER.PEM A.txt
settle newcomer
says newcomer site/Build -v
on newcomer resonate ignore '!/site/Build' -dir shared
until_true 60 "an exception fetches it" has "$newcomer" "both upgraded back" site/Build/notes
for folder in "$desktop" "$laptop"; do
	has "$folder" "both upgraded back" site/ID.KEY old.bak cache/page repo/A.LOG 'plan.odt.~1~'
	has "$folder" first .local/share/Trash/files/binned
done
has "$laptop" theirs LATE.KEY
