#!/usr/bin/env bash
# Stores what a release leaves on the disk, for TestStateOfEachRelease. Run it once for each release, as root on Linux:
#   testdata/make-fixture.sh PROGRAM cmd/resonate/testdata/releases/0.8.tar.gz
#
# The archive is the home directory of one user. Its keys were made for it, and protect nothing.
#
#   docs       was stopped in good order. It has a history, held deletions, a lock, a configuration, a selection,
#              a device, a hook and a reusable code
#   mirror     its receive-only peer, which was killed while its last changes were only in the log of intents
#   usb        a portable disk that was synced with docs
#   expected   what the release has printed of each folder: FOLDER.COMMAND.json
#
# A release leaves out the features that it lacks.
set -euo pipefail
if [ -z "${INSIDE:-}" ]; then
	program=$(realpath "${1:?name the released program}") archive=$(realpath "${2:?name the archive}")
	exec env -i INSIDE=1 PATH=/usr/sbin:/usr/bin:/sbin:/bin unshare --mount --uts --net --pid --fork --kill-child --mount-proc \
		bash "$0" 3<"$program" 4>"$archive"
fi

# Nothing in the archive is to name the machine that has made it.
ip link set lo up
hostname laptop
mount -t tmpfs tmpfs /home
mkdir /home/{user,bin,log}
cat <&3 >/home/bin/resonate
chmod +x /home/bin/resonate
echo 0123456789abcdef0123456789abcdef >/home/machine-id
[ ! -e /etc/machine-id ] || mount --bind /home/machine-id /etc/machine-id
echo 00000000-0000-4000-8000-000000000000 >/home/boot-id
mount --bind /home/boot-id /proc/sys/kernel/random/boot_id
export HOME=/home/user USER=user LOGNAME=user PATH=/home/bin:$PATH DBUS_SYSTEM_BUS_ADDRESS=disabled:
umask 022
cd
trap '[ $? = 0 ] || tail -n 20 /home/log/* >&2' EXIT

eventually() {
	local end=$((SECONDS + 60))
	until "$@" >/home/log/last 2>&1; do
		[ $SECONDS -lt $end ] || { echo "not after a minute: $*" >&2 && exit 1; }
		sleep 0.01
	done
}
has_command() { resonate help "$1" >/dev/null 2>&1; }
synced() { eventually resonate wait -dir docs -timeout 5s && eventually resonate wait -dir mirror -timeout 5s; }
save() { echo "$2" >new && mv new "$1"; }
holds() { [ "$(resonate held -dir "$1" -json | grep -c '"path"')" = "$2" ]; }
expect() { resonate "$2" -dir "$1" -json "${@:3}" >"expected/$1.$2.json"; }
expect_all() {
	for command in status peers held; do expect "$1" $command; done
	if resonate help history | grep -e -local >/dev/null; then expect "$1" history -local; else expect "$1" history; fi
}

# The history must not expire, whenever the test runs. The ports are assigned to no service.
mkdir -p docs/{photos/2026,archive,drafts} mirror expected .config/resonate
printf '%s\n' 'dir = "~/docs"' 'port = 4' 'history-age = "36500d"' 'hold = "3/10%"' >.config/resonate/docs.toml
start_docs() { resonate -config docs >>/home/log/docs 2>&1 & docs=$!; }
start_mirror() { resonate -dir mirror -port 6 -peer localhost:4 -history-age 36500d "$@" >>/home/log/mirror 2>&1 & mirror=$!; }
stop() { kill "$1" && wait "$1"; }

for name in letter notes old-name gone photos/2026/beach archive/2019 drafts/{1,2,3,4,5}; do echo "first $name" >"docs/$name"; done
printf '#!/bin/sh\n' >docs/script
chmod 755 docs/script
ln -s letter docs/link
echo '*.tmp' >docs/.resonateignore
echo private >docs/scratch.tmp
start_docs
eventually resonate status -dir docs
start_mirror
eventually diff -r -x .resonate -x scratch.tmp docs mirror
synced

# Each folder gets versions in its history.
save mirror/letter 'second letter'
rm mirror/gone
mv docs/old-name docs/new-name
save docs/notes 'second notes'
eventually diff -r -x .resonate -x scratch.tmp docs mirror
synced

if has_command select; then
	resonate sync docs -peer ~/usb -yes >>/home/log/usb 2>&1
	save docs/notes 'third notes'
	resonate sync docs -peer ~/usb >>/home/log/usb 2>&1
	synced
	resonate select remove archive -dir docs >/dev/null
	eventually test ! -e docs/archive
	synced
fi

if has_command hooks; then
	resonate devices add phone -dir docs -json >expected/docs.devices.json
	expect docs invite -reusable -ttl 36500d
	resonate hooks add copy -dir docs -path notes -- cp notes ../copy-of-notes >/dev/null
	eventually cmp docs/notes copy-of-notes
fi

stop $mirror
start_mirror -mode receive
synced
eventually resonate lock -dir docs photos -offline 2m -why 'a trip' # its timer begins again when the voter starts
kill -STOP $docs # so that it sees one burst
rm docs/drafts/*
kill -CONT $docs
eventually holds docs 5
save mirror/script 'a local change'
eventually holds mirror 1
expect docs locks
sleep 3 # the index is committed
expect_all mirror

# The kill comes before the next commit of the index.
save docs/late 'only in the intents'
eventually test -e mirror/late
kill -KILL $mirror
wait $mirror 2>/dev/null || true
grep -qr late .local/state/resonate/"$(sed -n 's/^node //p' mirror/.resonate/marker)"/intents

expect_all docs
expect docs tree
if has_command select; then expect docs select; fi
stop $docs
if [ -d usb ]; then
	expect usb history -local
	expect usb peers
fi

find . -type s -delete
tar --format=pax --pax-option=delete=atime,delete=ctime --numeric-owner --sort=name -c . | gzip -9n >&4
