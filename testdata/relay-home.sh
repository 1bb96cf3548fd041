#!/usr/bin/env bash
# Two machines behind ordinary routers pair through a relay, connect directly, and go on without it. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/relay-home.sh
source "$(dirname "${BASH_SOURCE[0]}")/nat.sh"

hosts_up server router1 router2 desktop laptop
behind router1 desktop
behind router2 laptop
paired
for name in desktop laptop; do until_true 60 "$name is connected directly" shows "$name" "direct through NAT"; done

down server KILL
until_true 60 "laptop misses the relay" shows laptop "server.example.net:7300, not connected"
syncs laptop desktop
locks laptop desktop
