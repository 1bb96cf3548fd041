#!/usr/bin/env bash
# A laptop with a mount uses a phone's hotspot, and then comes home in the middle of a download. NetworkManager is
# played by TestAwayOnAMeteredConnection, on a bus of its own, and says that the connection is metered.
source "$(dirname "${BASH_SOURCE[0]}")/nat.sh"
: "${DBUS_SYSTEM_BUS_ADDRESS:?name a private bus}"

two_networks
on home iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 7373 -j DNAT --to 192.168.1.2
on home iptables -I FORWARD -p tcp -d 192.168.1.2 --dport 7373 -j ACCEPT
desktop=$hosts/desktop/shared laptop=$hosts/laptop/shared
film() { head -c 12000000 /dev/urandom >"$hosts/film" && mv "$hosts/film" "$desktop/$1"; }

mkdir -p "$desktop/films"
in_background desktop desktop.log resonate invite -dir shared
until_true 60 "the invitation is printed" code
in_background laptop laptop.log resonate join desktop.local:7373 "$(code)" -dir shared
until_true 60 "laptop has joined" grep joined "$hosts/laptop.log"
until_true 60 "the laptop gets the address" on laptop resonate machines address desktop 10.99.0.2:7373
film at-home
until_true 60 "the local network is not metered" same desktop laptop

# A pass fetches all but the film, and says so. A byte has changed in each block of the other large file.
down laptop TERM
move_to cafe
film films/first
echo note >"$desktop/note"
perl -e 'open F, "+<", shift; for (0 .. 399) { seek F, $_ * 30000, 0; print F "x" }' "$desktop/at-home"
code=0
on laptop resonate sync shared >"$hosts/sync.log" 2>&1 || code=$?
[ "$code" = 3 ]
grep metered "$hosts/sync.log"
cmp "$desktop/note" "$laptop/note"
cmp "$desktop/at-home" "$laptop/at-home"

# In the mount, a listing and a rename download nothing, and a read does.
on laptop bash -ec '
	resonate -dir shared -mount mount 2>../laptop.log &
	waits() { resonate status shared | grep "^blocked.*metered=false"; }
	timeout 60 bash -c "$(declare -f waits); until waits; do sleep 0.2; done"
	ls -l mount/films | grep 12000000
	mv mount/films mount/videos
	timeout 60 bash -c "$(declare -f waits); until waits | grep videos/first; do sleep 0.2; done"
	[ "$(awk "/eth0/ { print \$2 }" /proc/net/dev)" -lt 2000000 ]
	timeout 60 bash -c "until [ -e ../desktop/shared/videos/first ]; do sleep 0.2; done"
	cmp mount/videos/first ../desktop/shared/videos/first
	kill $!
	wait'

# A lock fetches a file that waits, and does not call it missing.
on laptop resonate start shared -mount "" # the limit below covers only the folders in the host
film draft
until_true 60 "the film waits" on laptop bash -c 'resonate status shared | grep "^blocked *draft.*metered=false"'
on laptop resonate lock shared/draft >"$hosts/lock.log" 2>&1
[[ $(<"$hosts/lock.log") = "locked draft until "* ]]
on laptop resonate unlock shared/draft

# Outside, this download would take four minutes. The old connection stays alive when the laptop gets a cable at home.
on laptop resonate config set -machine metered=false max-recv=50kB limit-lan=false
film second
received() { on laptop awk "/$1:/ { print \$2 }" /proc/net/dev; }
exceeds() { [ "$(received "$1")" -gt "$2" ]; }
until_true 60 "the download has begun" exceeds eth0 $(($(received eth0) + 300000))
ip -n "$tag-home" link add cable type veth peer name eth1 netns "$tag-laptop"
ip -n "$tag-home" link set cable master wifi up
ip -n "$tag-laptop" addr add 192.168.1.3/24 dev eth1
on desktop ip neigh flush all # the laptop had this address a moment ago, with another hardware address
ip -n "$tag-laptop" link set eth1 up
began=$SECONDS
until_true 50 "the download ends over the cable" same desktop laptop
exceeds eth1 6000000
echo "at home after $((SECONDS - began)) s"
