#!/usr/bin/env bash
# No port is opened in a hotel's router, or behind a provider's NAT, and each dead end names the way out. Run it as root
# on Linux:
#   RESONATE=$(which resonate) testdata/public-refused.sh
source "$(dirname "${BASH_SOURCE[0]}")/routers.sh"
command="resonate config set -machine public=auto"

hosts_up home hotel provider nas laptop
echo "127.0.0.1 localhost" >"$hosts/hosts"
router home 1
router hotel 1 # only the hardware address differs from that at home
ip -n "$tag-hotel" link set lan address 02:00:00:00:00:02
outside hotel 11.22.33.2
router provider 3
plug nas home 20
plug laptop home 30
mkdir "$hosts/nas/shared"
on nas resonate start shared
shares nas laptop

says laptop "public address: 11.22.33.1:7373" config set -machine public=auto
plug laptop hotel 30
until_true 60 "the laptop sees another router" says laptop "this network may not open a port" status -dir shared
until_true 60 "the laptop names the way out" says laptop "run on nas: $command" status -dir shared
says laptop "resonate machines address nas ADDRESS" status -dir shared
read -r _ _ address code _ < <(on nas resonate invite -dir shared | grep 'resonate join')
says laptop "another network, run there: $command" join "$address" "$code" -dir second -yes -no-daemon
down laptop TERM
on laptop resonate start shared
until_true 60 "a new host refuses too" says laptop "this network may not open a port" status -dir shared
closed hotel

# A global IPv6 address needs no router's help.
ip -n "$tag-nas" addr add 2001:db8::20/64 dev eth0 nodad
says nas "public address: home.example.net:4000" config set -machine public=home.example.net:4000
says nas ",home.example.net:4000,[2001:db8::20]:7373" invite -dir shared

plug home provider 2
for protocol in NAT-PMP PCP UPnP; do
	on nas resonate config set -machine public=
	on home nft flush ruleset
	ip -n "$tag-home" link del lan
	router home 1 "$protocol"
	outside home 192.168.3.2
	ip -n "$tag-home" route replace default via 192.168.3.1
	restart home
	plug nas home 20
	cause="no public IPv4 address"
	[ $protocol != PCP ] || cause="PCP error 8" # miniupnpd does not tell why
	says nas "$cause" config set -machine public=auto
	says nas "only a relay, a VPN or a store helps" status -dir shared
	closed home
	closed provider
done
