#!/usr/bin/env bash
# A release shares a folder with two current nodes, and one of those admits a guest. The release has to relay the grant
# and its end, and to refuse the guest. TestUpgrade runs it for each release. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-guests.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up server desktop laptop guest
ln -s "${OLD:?name the released program}" "$hosts/bin/released"
lists() { on "$1" resonate peers -dir shared | grep -E "$2"; }

mkdir -p "$hosts/server/shared"
echo one >"$hosts/server/shared/minutes"
in_background server server.log released -dir shared
until_true 60 "the release runs" on server released status -dir shared
for host in desktop laptop; do
	in_background server "invite-$host.log" released invite -dir shared
	until_true 60 "the release invites" grep 'resonate join' "$hosts/invite-$host.log"
	in_background "$host" "$host.log" resonate $(grep -om1 'join [^ ]* [^ ]*' "$hosts/invite-$host.log") -dir shared
	until_true 60 "$host has joined" same server "$host"
done

# The laptop hears of the desktop only through the release.
down laptop TERM
firewall laptop -A INPUT -s 10.99.0.2 -j DROP 2>/dev/null || true # there is no such address in IPv6
ip netns exec "$tag-laptop" ip6tables -A INPUT -s fd99::2 -j DROP
in_background laptop laptop.log resonate -dir shared

on desktop resonate invite -read-only -v -dir shared >"$hosts/invite.log"
read -r _ _ address code _ < <(grep 'resonate join' "$hosts/invite.log")
if on guest released join "$address" "$code" -dir old -no-daemon; then echo "the release has joined with a read-only code" >&2 && exit 1; fi
in_background guest guest.log resonate join "$address" "$code" -dir shared
until_true 60 "the guest has the files" same server guest
until_true 60 "the release relays the grant" lists laptop 'guest .read-only., connected'
until_true 60 "the release refuses the guest" lists guest 'not trusted'

echo scribble >"$hosts/guest/shared/minutes"
echo mine >"$hosts/guest/shared/mine"
until_true 60 "the guest holds its changes" on guest sh -c 'resonate held -dir shared | grep mine'
echo two >"$hosts/server/shared/agenda"
until_true 60 "a change of the release reaches the guest" test -e "$hosts/guest/shared/agenda"
for host in desktop laptop; do until_true 60 "$host has the files of the release" same server "$host"; done
diff <(cd "$hosts/server/shared" && tail -n 9 -q -- *) <(printf '%s\n' two one)
if on server released peers -dir shared | grep guest:; then echo "the release lists the guest" >&2 && exit 1; fi

on desktop resonate peers forget guest:shared -dir shared
until_true 60 "the release relays the removal" lists laptop 'guest .read-only., forgotten'
