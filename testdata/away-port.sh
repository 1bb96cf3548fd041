#!/usr/bin/env bash
# A laptop leaves home and comes back. The router forwards a port to the desktop. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/away-port.sh
source "$(dirname "${BASH_SOURCE[0]}")/nat.sh"

two_networks
echo "10.99.0.2 home.example.net" >>"$hosts/hosts"
on home iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 7373 -j DNAT --to 192.168.1.2
on home iptables -I FORWARD -p tcp -d 192.168.1.2 --dport 7373 -j ACCEPT

mkdir "$hosts/desktop/shared"
in_background desktop desktop.log resonate invite -dir shared
until_true 60 "the invitation is printed" code
in_background laptop laptop.log resonate join desktop.local:7373 "$(code)" -dir shared
until_true 60 "laptop has joined" grep joined "$hosts/laptop.log"
syncs desktop laptop
until_true 60 "the laptop gets the address" on laptop resonate machines address desktop home.example.net:7373
travels
