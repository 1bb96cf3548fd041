#!/usr/bin/env bash
# A machine with the release and one with the current program take turns on one USB disk. TestUpgrade runs it. It needs
# root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-usb.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop
ln -s "${OLD:?name the released program}" "$hosts/bin/released"
declare -A program=([desktop]=resonate [laptop]=released)

# take_turns FIRST SECOND: the first machine makes a disk, and each then sends the other a change through it.
take_turns() {
	local name=from-$1 disk=$hosts/usb/from-$1 host
	mkdir -p "$disk" "$hosts"/{desktop,laptop}/"$name" "$hosts/$1/$name"/{kept,left-out}
	echo first | tee "$hosts/$1/$name"/{kept,left-out}/file >/dev/null
	for host in "$1" "$2" "$1" "$2"; do
		echo "$host" >>"$hosts/$host/$name/file-of-$host"
		on "$host" "${program[$host]}" sync "$name" -peer "$disk" -yes
	done
	on "$1" "${program[$1]}" sync "$name"
	diff -r -x .resonate "$hosts"/{desktop,laptop}/"$name"
	[ "$(wc -l <"$hosts/$1/$name/file-of-$2")" = 2 ]

	# Each reads the selection that the other has stored on the disk.
	on "$1" "${program[$1]}" select remove left-out -dir "$disk"
	on "$2" "${program[$2]}" select -dir "$disk" | grep left-out
	for host in "$2" "$1"; do on "$host" "${program[$host]}" check -dir "$disk" -read; done
}
take_turns desktop laptop
take_turns laptop desktop
