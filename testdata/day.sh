#!/usr/bin/env bash
# A short day of work between a laptop and a server. DISK is what the server's folder is on: local, sshfs, mergerfs,
# gocryptfs or encfs. COMMAND runs the server's program. .ci/full has the table of places. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/day.sh DISK COMMAND...
disk=$1 SERVER=("${@:2}")
. "$(dirname "$0")/two-daemons.inc"

mkdir laptop disk one two
case $disk in
local) ;;
sshfs) # with its defaults, but without a login
	printf '#!/bin/sh\nexec /usr/lib/openssh/sftp-server\n' >login && chmod +x login
	sshfs -o ssh_command="$work/login" "localhost:$work/one" disk
	;;
mergerfs) mergerfs -o minfreespace=8M "$work/one:$work/two" disk ;;
gocryptfs) gocryptfs -q -init -scryptn 10 -extpass 'echo secret' one && gocryptfs -q -nosyslog -extpass 'echo secret' one disk ;;
encfs) echo secret | encfs --standard -S "$work/one" "$work/disk" >/dev/null ;;
*) fail "no disk is named $disk" ;;
esac
[ "$disk" = local ] || mounts+=("$work/disk")
mkdir disk/folder
ln -s disk/folder server

long=$(printf 'n%.0s' {1..160}) # an encrypted directory has no room for a suffix
mkdir -p laptop/{notes,photos/trip,src/old}
seq 30 >laptop/notes/list
echo first >"laptop/notes/$long"
for i in {1..20}; do echo "$i" >"laptop/src/old/$i.c" && echo "photo $i" >"laptop/photos/trip/$i.jpg"; done
head -c 3M /dev/urandom >laptop/film
touch -d '2020-02-02 02:02:02.5' laptop/film laptop/notes/list
start_laptop
start_server
synced 'the first sync'

echo 31 >>laptop/notes/list
echo second >laptop/save && mv laptop/save "laptop/notes/$long"
printf edit | dd of=laptop/film bs=1 seek=1000000 conv=notrunc status=none
chmod 755 laptop/src/old/1.c
touch -d '2021-01-01 01:01:01.5' laptop/photos/trip/2.jpg
ln -s notes/list laptop/link
synced 'edits'
touch outside && ln -s "$work/outside" laptop/out && touch -h -d 2001-01-01 laptop/out # sshfs does not store it
eventually 'a link out of the folder blocks the laptop' laptop wait -timeout 20s
eventually 'a link out of the folder blocks the server' server wait -timeout 20s
[ "$(date -r outside +%Y)" != 2001 ] || fail 'the date of a link was given to its target'
rm laptop/out
mv laptop/photos/trip laptop/photos/2020
mv laptop/src/old/2.c laptop/src/two.c
synced 'renames'
rm -r laptop/src/old laptop/link
synced 'deletions'
sent_nothing_back

mkdir -p server/inbox/today
echo scan >server/inbox/today/letter
echo 32 >>server/notes/list
mv server/src/two.c server/inbox/
rm server/photos/2020/1.jpg
synced 'work on the server'
published_by_server >/dev/null || fail 'the audit does not show the changes of the server'
for round in 1 2 3; do # EncFS cuts the date of the file that is replaced
	echo "$round" >server/inbox/turns && synced 'a turn of the server'
	echo "reply $round" >laptop/inbox/turns && synced 'a turn of the laptop'
done
[ -z "$(find laptop/ -name '*.conflict-*')" ] || fail 'taking turns has made a conflict copy'

stop server
sed -i 's/^2$/two/' laptop/notes/list
sed -i 's/^29$/twenty-nine/' server/notes/list
printf 'laptop\0' >laptop/inbox/today/letter
printf 'server\0' >server/inbox/today/letter
start_server
synced 'time apart'
[ "$(grep -c -e '^two$' -e '^twenty-nine$' server/notes/list)" = 2 ] || fail 'the texts are not merged'
[ "$(cat server/inbox/today/letter* | tr '\0' '\n' | sort | xargs)" = 'laptop server' ] || fail 'a side of the conflict is lost'

stop laptop # so that the server has only its own history
server restore "$work/server/notes/$long" >restore.log 2>&1 || fail 'restore of a replaced file'
server restore "$work/server/src/old/3.c" >>restore.log 2>&1 || fail 'restore of a deleted file'
start_laptop
synced 'restores'
[ "$(cat "laptop/notes/$long" laptop/src/old/3.c | xargs)" = 'first 3' ] || fail 'other versions were restored'
server check >check.log 2>&1 || fail 'resonate check'
stop server
