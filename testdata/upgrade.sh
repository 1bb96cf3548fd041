#!/usr/bin/env bash
# Upgrades two machines from the newest release, one at a time. Old and new nodes must share files and locks.
# TestUpgrade runs it. It needs root, for network namespaces:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop
ln -s "${OLD:?name the released program}" "$hosts/bin/released"
mkdir -p "$hosts"/{desktop,laptop}/shared "$hosts/desktop/shared/sub"
field() { on "$1" resonate status -dir shared -json | sed -n "s/^  \"$2\": \"\(.*\)\".*/\1/p"; }
in_sync() { on desktop resonate wait -dir shared -timeout 5s && on laptop resonate wait -dir shared -timeout 5s && same desktop laptop; }

# exchange NAME writes a file on each machine under a lock.
exchange() {
	local host
	for host in desktop laptop; do
		until_true 60 "$1: $host gets a lock" on "$host" resonate lock -dir shared "sub/$1-$host" -- sh -c "echo $1 >shared/sub/$1-$host"
	done
	until_true 60 "$1: the folders are equal" in_sync
}

echo first >"$hosts/desktop/shared/letter"
in_background desktop desktop.log released invite -dir shared
until_true 60 "the release invites" grep 'resonate join' "$hosts/desktop.log"
in_background laptop laptop.log released $(grep -om1 'join [^ ]* [^ ]*' "$hosts/desktop.log") -dir shared
until_true 60 "two released nodes sync" in_sync
echo second >"$hosts/desktop/shared/letter"
exchange released

for host in laptop desktop; do
	node=$(field "$host" node_id)
	down "$host" TERM
	echo "while $host was upgraded" >"$hosts/$host/shared/$host.txt"
	on "$host" resonate start shared
	[ "$(field "$host" node_id)" = "$node" ] || { echo "$host is another node" >&2; exit 1; }
	exchange "new-$host"
	on "$host" resonate check -dir shared -read
done
on laptop resonate history -dir shared -local letter | grep ' letter$'
on laptop resonate conflicts -dir shared | grep -x 'no conflicts'

down laptop TERM
down desktop TERM

sshd_up "$hosts/bin:$PATH"

# pass FOLDER LOCAL REMOTE NAME makes a dry run and a pass between two programs, for a new file.
pass() {
	local sync=(on laptop ./resonate sync "$1" -peer "root@desktop.local:$hosts/desktop/$1")
	mkdir -p "$hosts"/{desktop,laptop}/"$1"
	ln -sf "$2" "$hosts/laptop/resonate"
	ln -sf "$3" "$hosts/bin/resonate"
	echo new | tee "$hosts/desktop/$1/$4" >"$hosts/laptop/$1/$4-from-laptop"
	"${sync[@]}" -dry-run | grep "^receive  *$4\$"
	"${sync[@]}"
	diff -r -x .resonate "$hosts"/{desktop,laptop}/"$1"
}
for folder in local-first remote-first; do pass $folder "$OLD" "$OLD" first; done
pass local-first "$RESONATE" "$OLD" second
pass remote-first "$OLD" "$RESONATE" second
for folder in local-first remote-first; do pass $folder "$RESONATE" "$RESONATE" third; done
