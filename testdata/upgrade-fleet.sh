#!/usr/bin/env bash
# A member of the newest release shares a folder that has a reusable code and an ephemeral member.
# TestUpgradeInFull runs it. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-fleet.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up web1 old web3
ln -s "${OLD:?name the released program}" "$hosts/bin/released"
invite() { on web1 resonate invite -dir shared -reusable "$@" | awk '/resonate join/ { print $4 }'; }
lists() { on "$1" "$2" peers -dir shared | grep "$3"; }

mkdir "$hosts/web1/shared"
echo page >"$hosts/web1/shared/index.html"
on web1 resonate start shared
in_background old old.log released join web1:7373 "$(invite)" -dir shared
until_true 60 "the release has joined with a reusable code" same web1 old
on web3 resonate join old:7373,web1:7373 "$(invite -ephemeral 5s)" -dir shared -no-daemon
on web3 resonate start shared

echo upload >"$hosts/web3/shared/upload"
echo edit >"$hosts/old/shared/index.html"
until_true 60 "the release gets an ephemeral member's file" grep upload "$hosts/old/shared/upload"
until_true 60 "that member gets the release's edit" grep edit "$hosts/web3/shared/index.html"

down web3 KILL
until_true 60 "the release hears that it is forgotten" lists old released 'web3.*forgotten'
until_true 60 "the release gets a lock" on old released lock -dir shared upload -- sh -c 'echo later >>shared/upload'
until_true 60 "the folders are equal" same web1 old
on web1 resonate status -dir shared | grep reusable
