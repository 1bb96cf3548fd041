#!/usr/bin/env bash
# Kills a release while it applies a peer's changes, and has this program recover the folder from the release's log of
# intents. TestUpgradeInFull runs it. It needs root, for a network namespace:
#   OLD_TEST=/tmp/released.test RESONATE=$(which resonate) testdata/upgrade-killed.sh
# OLD_TEST is the release's `go test -c ./cmd/resonate`, which dies at a label on request. With LOGS=DIR, the script also
# saves the logs of its last round, as in internal/engine/state/intent/testdata.
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up machine
mkdir "$hosts/released"
cp "${OLD_TEST:?name the test program of the release}" "$hosts/released/resonate" # under this name it is the command
cd "$hosts/machine"

# The port of the node in folder a is 7001, and it dials that in b.
start() { # FOLDER PROGRAM...
	local flags=(-port 7002)
	[ "$1" = b ] || flags=(-port 7001 -peer localhost:7002)
	in_background machine "$1.log" "${@:2}" -dir "$1" "${flags[@]}"
}
released=$hosts/released/resonate
listing() { (cd "$1" && find . -mindepth 1 -name .resonate -prune -o -type d -printf '%p %m\n' -o -printf '%p %m %s %T@ %l\n' | sort); }
equal() { [ "$(listing a)" = "$(listing b)" ] && diff -r --no-dereference -x .resonate a b; }
in_sync() { on machine "$1" wait -dir a -timeout 5s && on machine "$1" wait -dir b -timeout 5s && equal; }
running() { [ "$(ip netns pids "$tag-machine" | wc -l)" = "$1" ]; }

# first_sync gives the two released nodes some files, and stops them.
first_sync() {
	rm -rf a b .local
	mkdir -p a/{to-file,doomed/sub,private} b
	for name in edited edited-too deleted mode to-dir moved doomed/sub/file; do echo "old $name" >"a/$name"; done
	start b "$released"
	start a "$released"
	until_true 60 "two released nodes sync" in_sync "$released"
	down machine TERM
}

change_all() {
	echo new >a/edited
	echo new >a/edited-too
	echo new >a/created
	mv a/moved a/moved-here
	mv a/doomed doomed && rm -r doomed
	rm a/deleted a/to-dir
	chmod 600 a/mode
	chmod 700 a/private
	rmdir a/to-file && echo new >a/to-file
	mkdir -m 750 a/to-dir a/new-dir
	echo new >a/new-dir/file
	ln -s edited a/link
}

# recovered checks that this program ends what the killed nodes began, and takes none of it for a user's change in b.
recovered() {
	local want
	want=$(listing a)
	start b resonate
	start a resonate
	until_true 60 "$1: the folders are equal" in_sync resonate
	[ "$(listing a)" = "$want" ] || { echo "$1: the changes were not kept" >&2; exit 1; }
	on machine resonate check -dir b -read
	# A directory whose deletion came before that of its contents is removed without an intent. So it may be deleted twice.
	if on machine resonate audit -dir b | grep -E ' (published|conflict) ' | grep -Ev ' deleted +doomed(/sub)?$'; then exit 1; fi
	for name in edited edited-too deleted to-dir; do grep -rqx "old $name" b/.resonate/history; done
	down machine TERM
}

for label in apply.swap:2 history.move:2 apply.mkdir:1; do
	first_sync
	change_all
	start b env "RESONATE_TEST_FAULT=$label:kill" "$released"
	until_true 60 "the receiver runs" on machine "$released" status -dir b
	start a "$released"
	until_true 60 "the sender runs" on machine "$released" status -dir a
	until_true 60 "the receiver dies at $label" running 1
	down machine KILL
	recovered "killed at $label"
done

# Neither node commits its index, so the logs have all that they did.
first_sync
start b env RESONATE_TEST_FAULT=commit.index:1:hang "$released"
start a env RESONATE_TEST_FAULT=commit.index:1:hang "$released"
until_true 60 "the nodes connect" in_sync "$released"
change_all
until_true 60 "the changes arrive" equal
for name in a b; do
	node=$(on machine "$released" status -dir $name -json | sed -n 's/^  "node_id": "\(.*\)".*/\1/p')
	[ -z "${LOGS:-}" ] || cat .local/state/resonate/"$node"/intents/intents.* >"$LOGS/$name"
done
down machine KILL
recovered "killed before a commit"
on machine resonate audit -dir b -json | grep -c '"recovered"'
