#!/usr/bin/env bash
# A release's selection holds after the upgrade. The first release with selections ignored an unselected directory that
# stayed on the disk, and what it left unsent there is held. Later ones send that. TestUpgrade runs it for each release.
# It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-select.sh
grep -q 'resonate select add' <<<"$("${OLD:?name the released program}" help select 2>&1)" || exit 0 # it has no selection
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

if grep -q 'unselected directory is sent' <<<"$("$OLD" help select)"; then
	down laptop TERM
	on laptop released select remove waiting -dir shared
	echo mine >"$laptop/old/diary"
	up laptop resonate
	until_true 60 "a new file is sent" grep -x mine "$desktop/old/diary"
	until_true 60 "it frees what the release had not" lists "$laptop" .resonate .resonateignore old
	holds
	[ "$(cat "$desktop"/{old/invoice,old/report,gone/file,waiting/file} | xargs)" = "theirs theirs theirs theirs" ]
	on laptop resonate check -dir shared
	down laptop TERM
	on laptop released select -dir shared | grep -c waiting # the release still reads the choice
	exit
fi

for name in diary invoice letter; do echo mine >"$laptop/old/$name"; done
down laptop TERM
on laptop released select remove waiting -dir shared

for run in first second; do
	up laptop resonate
	until_true 60 "the $run run holds the unsent files" holds old/diary old/invoice old/letter
	until_true 60 "it frees what the release had not" lists "$laptop" .resonate .resonateignore old
	echo new >"$laptop/old/$run"
	until_true 60 "a new file is sent" test -e "$desktop/old/$run"
	down laptop TERM
done
lists "$desktop/old" first invoice report second

up laptop resonate
until_true 60 "the daemon runs" holds old/diary old/invoice old/letter
on laptop resonate held revert old/diary -dir shared
on laptop resonate held approve -dir shared
until_true 60 "the approved files are sent, and then freed" lists "$laptop/old" junk
[ "$(grep -rlx mine "$desktop/old" | wc -l)" = 2 ]
[ "$(cat "$desktop"/{old/invoice,old/report,gone/file,waiting/file} | xargs)" = "theirs theirs theirs theirs" ]
on laptop resonate check -dir shared

down laptop TERM
on laptop released select -dir shared | grep -c waiting # the release still reads the choice
