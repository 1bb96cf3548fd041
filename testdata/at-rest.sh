#!/usr/bin/env bash
# A host at rest makes no call on any file, while one peer is connected and another is away. Run it as root on Linux, with strace:
#   RESONATE=$(which resonate) testdata/at-rest.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"

hosts_up desktop server laptop
mkdir "$hosts/desktop/shared"
echo one >"$hosts/desktop/shared/file"
on desktop resonate start shared -scan-interval off
for host in server laptop; do
	code=$(on desktop resonate invite -dir shared | awk '/resonate join/ { print $4; exit }')
	on $host resonate join 10.99.0.1:7373 "$code" -dir shared -yes -no-daemon
	on $host resonate start shared
	until_true 60 "$host has the folder" same desktop $host
done
echo two >"$hosts/server/shared/file"
until_true 60 "the desktop has a version in its history" same desktop server

# With a watchdog, the host probes its folders every five seconds.
down laptop TERM
down desktop TERM
in_background desktop desktop.log env NOTIFY_SOCKET=@nobody WATCHDOG_USEC=20000000 resonate host
until_true 60 "the desktop is connected again" grep -q 'msg=connected' "$hosts/desktop.log"
pid=$(ip netns pids "$tag-desktop" | tail -n 1)

# A trace is longer than the pause of each frequent timer. The free space is not traced: the kernel has it in memory.
at_rest() {
	timeout 11 strace -f -qq -y -o "$hosts/trace" -p "$pid" \
		-e trace=%file,fstat,getdents64,read,pread64,write,pwrite64,fsync,fdatasync,flock || true
	grep -q 'write(.*<socket' "$hosts/trace" || { echo "the trace has no heartbeat"; return 1; }
	! sed 's/AT_FDCWD<[^>]*>//' "$hosts/trace" | grep -F "$hosts/"
}
until_true 90 "the desktop touches no file" at_rest
