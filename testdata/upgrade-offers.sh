#!/usr/bin/env bash
# Upgrades two machines from the newest release, one at a time. Offers that it left open must still be accepted, and old
# and new nodes must offer to each other. TestUpgradeInFull runs it. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-offers.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop
ln -s "${OLD:?name the released program}" "$hosts/bin/released"

create() { mkdir "$hosts/$1/$2" && echo "$2" >"$hosts/$1/$2/file"; }
run_old() {
	in_background "$1" "$1.log" released -dir "$2"
	until_true 60 "$2 runs on $1" on "$1" released status -dir "$2"
}
offered() { on "$1" "$2" offers | grep "offers the folder $3"; }

# accept HOST PROGRAM FOLDER
accept() {
	until_true 60 "$3 is accepted" on "$1" "$2" offers accept "$3" -dir "$3"
	until_true 60 "$3 arrives on $1" grep "$3" "$hosts/$1/$3/file"
}

create desktop shared
in_background desktop desktop.log released invite -dir shared
until_true 60 "the release invites" grep 'resonate join' "$hosts/desktop.log"
in_background laptop laptop.log released $(grep -om1 'join [^ ]* [^ ]*' "$hosts/desktop.log") -dir shared
until_true 60 "two released nodes sync" same desktop laptop
for folder in first second; do
	create desktop $folder
	run_old desktop $folder
	on desktop released offer laptop -dir $folder
	until_true 60 "$folder is offered" offered laptop released $folder
done

down desktop TERM
for folder in shared first second; do on desktop resonate start $folder; done
accept laptop released first

create desktop new-to-old
on desktop resonate start new-to-old
on desktop resonate offer laptop -dir new-to-old
accept laptop released new-to-old

create laptop old-to-new
run_old laptop old-to-new
on laptop released offer desktop:shared -dir old-to-new
accept desktop resonate old-to-new

down laptop TERM
on laptop resonate start shared
accept laptop resonate second
