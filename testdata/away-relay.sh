#!/usr/bin/env bash
# A laptop leaves home and comes back. It and the desktop have a relay. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/away-relay.sh
source "$(dirname "${BASH_SOURCE[0]}")/nat.sh"

two_networks
paired
travels
