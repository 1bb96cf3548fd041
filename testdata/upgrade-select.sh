#!/usr/bin/env bash
# A release's selection holds after the upgrade, and what it had not freed yet is freed. TestUpgrade runs it. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-select.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop
ln -s "$OLD" "$hosts/bin/released"
desktop=$hosts/desktop/shared laptop=$hosts/laptop/shared

up() { in_background "$1" "$1.log" "$2" -dir shared; }
holds() { [ "$(on laptop resonate held -dir shared -json | sed -n 's/.*"path": "\(.*\)".*/\1/p' | xargs)" = "$*" ]; }
lists() { diff <(LC_ALL=C ls -A "$1") <(printf '%s\n' "${@:2}"); }

mkdir -p "$desktop"/{old,gone,waiting}
echo junk >"$desktop/.resonateignore"
for file in old/{invoice,report} gone/file waiting/file; do echo theirs >"$desktop/$file"; done
in_background desktop desktop.log released invite -dir shared
until_true 60 "the release invites" grep 'resonate join' "$hosts/desktop.log"
in_background laptop laptop.log released $(grep -om1 'join [^ ]* [^ ]*' "$hosts/desktop.log") -dir shared
until_true 60 "the laptop has joined" same desktop laptop

touch "$laptop/old/junk"
on laptop released select remove old gone -dir shared
until_true 60 "the release frees the directories" lists "$laptop/old" junk

down laptop TERM
on laptop released select remove waiting -dir shared
echo mine >"$laptop/old/diary"
up laptop resonate
until_true 60 "a new file is sent" grep -x mine "$desktop/old/diary"
until_true 60 "it frees what the release had not" lists "$laptop" .resonate .resonateignore old
holds
[ "$(cat "$desktop"/{old/invoice,old/report,gone/file,waiting/file} | xargs)" = "theirs theirs theirs theirs" ]
on laptop resonate check -dir shared
