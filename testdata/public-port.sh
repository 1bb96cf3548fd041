#!/usr/bin/env bash
# A NAS has its router open a port by one protocol, and a laptop syncs with it from a hotel. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/public-port.sh NAT-PMP|PCP|UPnP
source "$(dirname "${BASH_SOURCE[0]}")/routers.sh"

hosts_up home hotel nas desktop laptop
echo "127.0.0.1 localhost" >"$hosts/hosts"
router home 1 "$1"
router hotel 2
plug nas home 20
plug desktop home 10
plug laptop home 30
mkdir "$hosts"/{nas,desktop}/shared
on nas resonate start shared
says nas "first run here: resonate config set -machine public=auto" invite -dir shared
shares nas laptop
closed home

says nas "public address: 11.22.33.1:7373" config set -machine public=auto
grep -F "\"$1\"" "$hosts/nas/.local/state/resonate/machine/public.json"
says nas "join 192.168.1.20:7373,11.22.33.1:7373 " invite -dir shared
says nas "Away from home, use the host and port 11.22.33.1:7373" devices add phone -dir shared
until_true 60 "the laptop learns the address" says laptop "run resonate invite on nas" invite -dir shared

# A second machine gets another port, and its host closes that when it stops.
on desktop resonate start shared
says desktop "public address: 11.22.33.1:" config set -machine public=auto
[ "$(mapped home | wc -l)" = 2 ]
down desktop TERM
[ "$(mapped home | wc -l)" = 1 ]

# Strangers hold connections to the public port, and send it garbage, while the laptop arrives at the hotel.
in_background hotel strangers.log bash -c '
	for _ in {1..500}; do exec {fd}<>/dev/tcp/11.22.33.1/7373; done
	for _ in {1..20}; do
		head -c 65536 /dev/urandom >/dev/tcp/11.22.33.1/7373
		printf "SSH-2.0-huge\r\n\xff\xff\xff\xff" >/dev/tcp/11.22.33.1/7373
	done 2>/dev/null
	echo besieged; exec sleep 120'
until_true 60 "the strangers have connected" grep besieged "$hosts/strangers.log"
plug laptop hotel 30
syncs laptop nas
syncs nas laptop

restart home
outside home 11.22.33.101
until_true 60 "the NAS has the new address" says nas "11.22.33.101:7373" status -dir shared
mapped home
on hotel timeout 20 bash -c 'head -c 8 </dev/tcp/11.22.33.101/7373' | grep SSH-2.0

# A host that is killed cannot close the port, so the command does. If that fails, it says so, and the next host tries.
down nas KILL
mapped home
on nas resonate config set -machine public=
closed home
on nas resonate config set -machine public=auto
on nas resonate start shared
until_true 60 "the port is open again" grep protocol "$hosts/nas/.local/state/resonate/machine/public.json"
down nas KILL
ip -n "$tag-nas" route del default
says nas "stays open until its lease ends" config set -machine public=
ip -n "$tag-nas" route add default via 192.168.1.1
mapped home
on nas resonate start shared
until_true 60 "the port is closed" closed home
says nas "public address: home.example.net:7373 or 11.22.33.101:7373" config set -machine public=auto,home.example.net
on nas resonate config set -machine public=
closed home
closed hotel
