#!/usr/bin/env bash
# Machines behind symmetric NAT pair through a relay, and stay on it until they have a direct way. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/relay-symmetric.sh
source "$(dirname "${BASH_SOURCE[0]}")/nat.sh"

hosts_up server router1 router2 router3 desktop laptop third
behind router1 desktop --random-fully
behind router2 laptop --random-fully
relayed() { until_true 60 "$1 is connected by the relay" shows "$1" "by relay server.example.net:7300"; }
paired
relayed desktop
relayed laptop
locks laptop desktop

down server KILL
until_true 60 "laptop says why desktop is away" shows laptop "relay server.example.net:7300: connect: connection refused"
readme server
syncs laptop desktop

down laptop TERM
in_background laptop laptop.log resonate -dir shared # it remembers the relay
syncs desktop laptop

behind router3 third --random-fully
in_background third third.log bash -c "$(on laptop resonate invite -dir shared | sed -n 's/^ *resonate join/exec &/p')"
has_two() { [ "$(shows "$1" "connected for" | wc -l)" = 2 ]; }
for name in third desktop laptop; do until_true 60 "$name is connected to both others" has_two "$name"; done
syncs third desktop
syncs laptop third
locks third laptop

# The laptop comes home: it shares a network with the desktop.
ip -n "$tag-desktop" link add home type veth peer name home netns "$tag-laptop"
at=0
for name in desktop laptop; do
	ip -n "$tag-$name" addr add "192.168.100.$((++at))/24" dev home
	ip -n "$tag-$name" link set home up
done
until_true 60 "laptop has left the relay" shows laptop "192.168.100.1:"
syncs laptop desktop
