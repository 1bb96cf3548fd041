#!/usr/bin/env bash
# A release shares a folder with current nodes, and both kinds rename. The release has to keep and relay the notes of
# moves, and to drop them in the end. One that reads them has to follow them too, and does not list them. TestUpgrade runs
# it for each release. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-moves.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up server desktop laptop spare
ln -s "${OLD:?name the released program}" "$hosts/bin/released"
if grep -q 'listed as split' <<<"$("$OLD" help conflicts 2>&1)"; then follows=true listed=0; else follows=false listed=1; fi
declare -A program=([server]=released [desktop]=resonate [laptop]=resonate [spare]=resonate)

up() { in_background "$1" "$1.log" "${program[$1]}" -dir shared; }
work() { (cd "$hosts/$1/shared" && sh -ec "$2"); }
state() { on "$1" resonate tree -dir shared -depth 1 | sed -n '1s/.* state //p' | grep .; }
notes() { on server released tree -dir shared -deleted | grep -c '\.resonate-moves/.' || true; }

# agree HOST...: these have the files of the server, and its tree, which includes the notes.
agree() {
	local host tree
	for host; do
		same server "$host" && tree=$(state "$host") && [ "$tree" = "$(state server)" ] || return
	done
}
expired() { agree desktop laptop spare && [ "$(notes)" = 0 ]; }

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
until_true 60 "a live rename reaches the release" expired
work server 'mv album-2 album-3'
until_true 60 "a live rename of the release arrives" expired

down server TERM
work desktop 'mv album-3 album-4'
until_true 60 "the current nodes go on" same desktop laptop
up server
until_true 60 "a late rename reaches the release" expired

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
[ "$(notes)" = $listed ] || { echo "after its restart, the release has $(notes) notes" >&2 && exit 1; }
diff <(work server 'LC_ALL=C ls -A') <(printf '%s\n' .resonate album-5 final)
on server released check -dir shared

up laptop
until_true 60 "the release relays the note" agree laptop
# A release that lists notes also lists the notice of a name that an edit has brought back.
[ "$(notes)" -ge $listed ] || { echo "the note has expired too soon" >&2 && exit 1; }
on laptop resonate check -dir shared
for list in 'tree -deleted' 'history -local' audit 'status -json' conflicts; do
	on laptop resonate $list -dir shared >"$hosts/list"
	if grep resonate-moves "$hosts/list"; then echo "$list shows a note" >&2 && exit 1; fi
done
up desktop
up spare
until_true 60 "the note expires" expired
work desktop 'grep -rx train -- * && test -f final/kept -a -f album-5/photo -a ! -e thesis/kept -a ! -e album-4'

# If the release follows no note, its edit keeps the old name.
down server TERM
work server 'echo late >final/kept'
work desktop 'mv final printed'
until_true 60 "the current nodes go on" same desktop laptop
up server
until_true 60 "an edit of the release meets a rename" expired
work laptop 'grep -rx late -- *'
if $follows; then work laptop 'grep -x late printed/kept && grep -x train printed/edited && test ! -e final -a ! -e thesis'; fi
