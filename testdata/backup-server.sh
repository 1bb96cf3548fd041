#!/usr/bin/env bash
# A receive-only server whose daemon is stopped, killed and restarted while two laptops are connected through its sshd.
# What is damaged on the server never reaches them. Run it as root on Linux, with OpenSSH's server and client:
#   RESONATE=$(which resonate) testdata/backup-server.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop phone # desktop is the server
mkdir "$hosts"/{desktop,laptop,phone}/shared
sshd_up "$hosts/bin:$PATH"
rounds=(running stopped restarted killed recovered)
for round in "${rounds[@]}"; do
	for name in deleted overwritten; do echo good >"$hosts/laptop/shared/$name-$round"; done
done
on desktop resonate start shared -mode receive -listen 127.0.0.1
for name in laptop phone; do
	in_background "$name" "$name.log" resonate -dir shared -peer root@desktop.local:"$hosts/desktop/shared"
done
until_true 60 "the first sync" same laptop phone

status() { on desktop resonate status shared -json; }
is_temporary() { status | grep '"temporary": true'; }
has_both() { [ "$(status | grep -c '"state": "connected"')" = 2 ]; }
holds() { on desktop resonate held -dir shared | grep -c -- "-$1\$" | grep -x 2; }

# check ROUND damages two files on the server. Then a file of each laptop passes through it, and the damage has not.
check() {
	until_true 60 "$1: both laptops are connected" has_both
	rm "$hosts/desktop/shared/deleted-$1"
	echo junk >"$hosts/desktop/shared/overwritten-$1"
	until_true 60 "$1: the server holds the damage" holds "$1"
	for name in laptop phone; do echo new >"$hosts/$name/shared/$1-from-$name"; done
	until_true 60 "$1: a file of the laptop arrives" test -e "$hosts/phone/shared/$1-from-laptop"
	until_true 60 "$1: a file of the phone arrives" test -e "$hosts/laptop/shared/$1-from-phone"
	status | grep -q '"mode": "receive"'
	for name in laptop phone; do
		[ "$(cat "$hosts/$name"/shared/{deleted,overwritten}-* | grep -c good)" = 10 ] || { echo "$1: $name is damaged" >&2; exit 1; }
	done
}

# restart starts the daemon, which has to take the folder from the logins.
restart() {
	on desktop resonate start shared
	if is_temporary; then exit 1; fi
}

check running
on desktop resonate stop shared
until_true 60 "a login has the folder" is_temporary
check stopped
restart
check restarted
kill -KILL "$(status | sed -n 's/.*"pid": \([0-9]*\).*/\1/p')"
until_true 60 "a login has the folder" is_temporary
check killed
restart
check recovered
