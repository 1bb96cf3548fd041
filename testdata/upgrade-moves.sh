#!/usr/bin/env bash
# The newest release shares a folder with current nodes, and both kinds rename. The release has to follow and relay the
# notes of moves. TestUpgradeInFull runs it. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-moves.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up server desktop laptop spare
ln -s "${OLD:?name the released program}" "$hosts/bin/released"
declare -A program=([server]=released [desktop]=resonate [laptop]=resonate [spare]=resonate)

up() { in_background "$1" "$1.log" "${program[$1]}" -dir shared; }
work() { (cd "$hosts/$1/shared" && sh -ec "$2"); }
state() { on "$1" resonate tree -dir shared -depth 1 | sed -n '1s/.* state //p' | grep .; }

# agree HOST...: these have the files of the server, and its tree, which includes the notes.
agree() {
	local host tree
	for host; do
		same server "$host" && tree=$(state "$host") && [ "$tree" = "$(state server)" ] || return
	done
}
all_agree() { agree desktop laptop spare; }

mkdir -p "$hosts"/server/shared/{thesis,album}
work server 'echo one >thesis/edited; echo two >thesis/kept; echo photo >album/photo'
up server
until_true 60 "the release runs" state server
for host in desktop laptop spare; do
	in_background server "invite-$host.log" released invite -dir shared
	until_true 60 "the release invites" grep 'resonate join' "$hosts/invite-$host.log"
	in_background "$host" "$host.log" resonate $(grep -om1 'join [^ ]* [^ ]*' "$hosts/invite-$host.log") -dir shared
	until_true 60 "$host has joined" agree "$host"
done

work desktop 'mv album album-2'
until_true 60 "a live rename reaches the release" all_agree
work server 'mv album-2 album-3'
until_true 60 "a live rename of the release arrives" all_agree

down server TERM
work desktop 'mv album-3 album-4'
until_true 60 "the current nodes go on" same desktop laptop
up server
until_true 60 "a late rename reaches the release" all_agree

# From here on, the laptop hears of the desktop only through the release. The absent machine keeps the note alive.
down spare TERM
down laptop TERM
work laptop 'echo train >thesis/edited'
work desktop 'mv thesis final'
work server 'mv album-4 album-5'
until_true 60 "the release has the note" agree desktop
down desktop TERM
down server TERM
up server
until_true 60 "the release runs again" state server
diff <(work server 'LC_ALL=C ls -A') <(printf '%s\n' .resonate album-5 final)
on server released check -dir shared

up laptop
until_true 60 "the release relays the note" agree laptop
on laptop resonate check -dir shared
for list in 'tree -deleted' 'history -local' audit 'status -json' conflicts; do
	on laptop resonate $list -dir shared >"$hosts/list"
	if grep resonate-moves "$hosts/list"; then echo "$list shows a note" >&2 && exit 1; fi
done
up desktop
up spare
until_true 60 "the absent machines catch up" all_agree
work desktop 'grep -rx train -- * && test -f final/kept -a -f album-5/photo -a ! -e thesis/kept -a ! -e album-4'

# An edit of the release follows a rename that it has missed.
down server TERM
work server 'echo late >final/kept'
work desktop 'mv final printed'
until_true 60 "the current nodes go on" same desktop laptop
up server
until_true 60 "an edit of the release meets a rename" all_agree
work laptop 'grep -x late printed/kept && grep -x train printed/edited && test ! -e final -a ! -e thesis'
