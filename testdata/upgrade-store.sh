#!/usr/bin/env bash
# A machine with the release and one with the current program sync only through a store, which either of them has made.
# TestUpgrade runs it. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-store.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop
ln -s "${OLD:?name the released program}" "$hosts/bin/released"
declare -A program=([desktop]=resonate [laptop]=released)
cut_off laptop

run() { on "$1" "${program[$1]}" "${@:2}"; }

# share FIRST SECOND: the first machine makes a store, and the second joins it. Both then change the folder.
share() {
	local name=from-$1 store=$hosts/store-of-$1 host
	mkdir "$hosts/$1/$name"
	echo first | tee "$hosts/$1/$name"/{edited,deleted} >/dev/null
	run "$1" store create "$store" -dir "$name" -yes >"$hosts/phrase"
	run "$1" sync "$name"
	run "$2" store join "$store" -dir "$name" <"$hosts/phrase"
	run "$2" sync "$name"
	rm "$hosts/$2/$name/deleted"
	echo new >"$hosts/$2/$name/new"
	echo second >"$hosts/$1/$name/edited"
	for host in "$2" "$1" "$2"; do run "$host" sync "$name"; done
	diff -r -x .resonate "$hosts"/{desktop,laptop}/"$name"
	[ "$(cd "$hosts/$1/$name" && grep . -- * | xargs)" = "edited:second new:new" ]
}
share desktop laptop
share laptop desktop
