#!/usr/bin/env bash
# Shares folders read-only between three machines. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/guests.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop server guest
D=$hosts/desktop/shared G=$hosts/guest/shared
prints() { { on "$1" resonate "${@:3}" 2>&1 || true; } | grep -E -- "$2"; }
code_of() { on "$1" resonate invite "${@:2}" | grep -om1 'join [^ ]* [^ ]*'; }
has() { [ "$(cat "$1")" = "$2" ]; }
in_a_copy() { grep -rqx --include='*.conflict-*' --exclude-dir=.resonate -- "$1" "$G"; }

mkdir -p "$D"/{docs,photos} "$G"
for name in docs/agenda docs/minutes photos/a plan salary; do echo "$name" >"$D/$name"; done
in_background desktop desktop.log resonate -dir shared
until_true 60 "the desktop runs" on desktop resonate wait -dir shared
rm "$D/salary"
on desktop resonate wait -dir shared

# The guest's own files stay with it.
echo own >"$G/own" && echo "another plan" >"$G/plan" && mkdir "$G/docs" && echo docs/agenda >"$G/docs/agenda"
in_background guest guest.log resonate $(code_of desktop -read-only -dir shared) -dir shared -yes
until_true 60 "the guest gets the folder's version" has "$G/plan" plan
until_true 60 "the desktop shows its guest" prints desktop ' guest .*in sync' status -dir shared
in_a_copy "another plan"
has "$G/own" own
[ ! -e "$D/own" ]
prints guest 'mode +read-only' status -dir shared
prints desktop 'shared: guest .read-only., connected' machines
echo new >"$D/new"
on guest resonate wait -dir shared -timeout 60s
has "$G/new" new

# What a guest cannot do.
prints guest 'read-only' invite -dir shared
prints guest 'read-only' held approve -dir shared
prints guest 'read-only' peers forget desktop:shared -yes -dir shared
prints guest 'cannot take or list locks' lock shared/plan -- true
on guest resonate restore shared/salary && exit 1
on guest resonate peers id -dir shared >"$hosts/key"
prints desktop 'it is a guest' peers trust "$hosts/key" -dir shared

# Its copy frees no space, but it can free its own.
on desktop resonate select remove photos -dir shared || true
has "$D/photos/a" photos/a
on desktop resonate select all -dir shared
on guest resonate select remove photos -dir shared
until_true 60 "the guest frees a directory" test ! -e "$G/photos/a"
on guest resonate select all -dir shared
until_true 60 "the guest gets it again" has "$G/photos/a" photos/a

# It returns when the tombstones are gone, and brings nothing back.
down guest TERM
echo edited >"$G/docs/minutes"
rm -r "$D/docs" "$D/new"
on desktop resonate wait -dir shared
in_background server server.log resonate $(code_of desktop -dir shared) -dir shared
until_true 60 "the server has joined" same desktop server
until_true 60 "the tombstones are dropped" on server sh -c 'test "$(resonate tree -deleted -dir shared)" = "$(resonate tree -dir shared)"'
echo again >"$hosts/server/shared/new"
on server resonate wait -dir shared
on guest resonate sync -dir shared || true # its own changes differ
has "$G/new" again
[ ! -e "$G/docs/agenda" ]
has "$G/docs/minutes" edited || in_a_copy edited
in_background guest guest.log resonate -dir shared
until_true 60 "the guest reaches the server" prints server ' guest .*in sync' status -dir shared
[ ! -e "$D/docs" ]

# A second folder is offered.
mkdir "$hosts/desktop/films" && head -c 1000000 /dev/urandom >"$hosts/desktop/films/film"
in_background desktop films.log resonate -dir films
until_true 60 "the second folder runs" on desktop resonate wait -dir films
on desktop resonate offer guest -read-only -dir films
until_true 60 "the offer arrives" prints guest 'films, read-only' offers
on guest resonate offers accept films -dir films
until_true 60 "the guest has it" cmp "$hosts"/{desktop,guest}/films/film
prints guest 'mode +read-only' status -dir films

# A guest's removal of a member acts only on the guest, which can join that member again.
mkdir "$hosts/server/notes" && echo note >"$hosts/server/notes/note"
in_background server notes.log resonate -dir notes
until_true 60 "the third folder runs" on server resonate wait -dir notes
on guest resonate $(code_of server -read-only -dir notes) -dir notes -no-daemon
on guest resonate machines remove server -yes | grep 'acts only here'
prints desktop '^server .*connected' peers -dir shared
on guest resonate $(code_of server -read-only -dir notes) -dir notes2 -no-daemon
echo later >"$hosts/server/notes/note"
on server resonate wait -dir notes
on guest resonate sync -dir notes2 -timeout 60s
has "$hosts/guest/notes2/note" later

# One removal holds on all members.
on desktop resonate machines remove guest -yes
until_true 60 "the server has removed it" prints server 'guest .read-only., forgotten' peers -dir shared
until_true 60 "the guest knows" prints guest 'state +forgotten' status -dir shared

# It returns as a full member.
on guest resonate $(code_of desktop -dir shared) -dir shared -yes -no-daemon
until_true 60 "its files arrive now" has "$D/own" own
