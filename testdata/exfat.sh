#!/usr/bin/env bash
# An exFAT disk is carried between two machines, which mount it at different paths and with different modes. It is also
# pulled during a pass. Run it as root on Linux, with exfat-fuse and exfatprogs:
#   RESONATE=$(which resonate) testdata/exfat.sh
set -euo pipefail
# A mount namespace that another program makes meanwhile would copy the disk's mount, and keep the device busy.
[ "${1:-}" = -inside ] || exec unshare --mount bash "$0" -inside
work=$(mktemp -d)
cd "$work"
mkdir -p bin a/d a/usb b/stick
cp "$RESONATE" bin/resonate # no link: it starts itself, and a test binary is the program only under this name
truncate -s 256M image
mkfs.exfat image >/dev/null
loop=$(losetup -f --show image)
trap 'umount -l a/usb b/stick 2>/dev/null || true; losetup -d "$loop"; rm -rf "$work"' EXIT

fail() { echo "not after a pass: $*"$'\n' >&2; exit 1; }
on() { env -u XDG_STATE_HOME -u XDG_CONFIG_HOME -u XDG_RUNTIME_DIR HOME="$work/$1" RESONATE_PORT=0 "$work/bin/resonate" "${@:2}" </dev/null; }
plug_a() { mount.exfat-fuse "$loop" a/usb >/dev/null; }
plug_b() { mount.exfat-fuse -o umask=022 "$loop" b/stick >/dev/null; }
# umount fails if a process still has the disk. It returns before the driver has written everything.
unplug() { umount "$@"; timeout 60 sh -c 'while pgrep -f "^mount.exfat-fuse .*$0 " >/dev/null; do sleep 0.02; done' "$loop"; }
# A pass that stalls gives up by itself, after a minute. A slow one is no failure.
pass_a() { plug_a; on a sync a/d -peer ./a/usb/d -timeout 5m; unplug a/usb; }
pass_b() { plug_b; on b sync b/d -peer ./b/stick/d -timeout 5m; unplug b/stick; }
modes() { (cd "$1" && find . -mindepth 1 -name .resonate -prune -o -printf '%p %m\n' | LC_ALL=C sort | xargs); }
expect() {
	[ "$(modes a/d)" = "$1" ] && [ "$(modes b/d)" = "$1" ] || fail "a has $(modes a/d), and b $(modes b/d); want $1"
	diff -r -x .resonate a/d b/d
}

umask 022
mkdir -m 700 a/d/private
install -m 600 <(echo secret) a/d/private/file
install -m 755 <(echo true) a/d/program
echo gone >a/d/gone
seq 20 >a/d/text
pass_a
pass_b
pass_a
expect "./gone 644 ./private 700 ./private/file 600 ./program 755 ./text 644"

# Changes on both machines, and on the disk itself.
sed -i 's/^2$/two/' a/d/text
sed -i 's/^19$/nineteen/' b/d/text
rm b/d/gone
chmod 750 b/d/private
plug_a
mkdir a/usb/d/new
echo new >a/usb/d/new/file
echo more >>a/usb/d/private/file
unplug a/usb
pass_a
pass_b
pass_a
expect "./new 755 ./new/file 644 ./private 750 ./private/file 600 ./program 755 ./text 644"
[ "$(grep -c -e two -e nineteen a/d/text)" = 2 ] || fail "the texts are not merged"

# Hard links, the sticky bit and a change of case survive a disk that has none of them.
echo linked >a/d/one
ln a/d/one a/d/two
ln a/d/one a/d/three
mkdir -m 1777 a/d/tmp
pass_a
rm a/d/three
mv a/d/program a/d/PROGRAM
mv a/d/new a/d/New
pass_a
pass_b
pass_a
expect "./New 755 ./New/file 644 ./PROGRAM 755 ./one 644 ./private 750 ./private/file 600 ./text 644 ./tmp 1777 ./two 644"
[ a/d/one -ef a/d/two ] || fail "the hard link is broken"

# The empty mount point is an error.
on a sync a/d -yes && fail "no error without the disk"
[ -z "$(ls -A a/usb)" ] || fail "the mount point was filled"

# The disk's driver dies in the middle of a pass.
mkdir a/d/many
for i in {1..100}; do head -c 400000 /dev/urandom >"a/d/many/$i"; done
cp -a a/d before
mount.exfat-fuse -d "$loop" a/usb >/dev/null 2>&1 &
driver=$!
until mountpoint -q a/usb; do kill -0 $driver; sleep 0.02; done
on a sync a/d -timeout 2m -max-send 1MiB &
pass=$!
until [ "$(find a/usb/d/many a/usb/d/.resonate/tmp -type f 2>/dev/null | wc -l)" -ge 20 ]; do kill -0 $pass; sleep 0.02; done
kill -KILL $driver 2>/dev/null || true # it may have died by itself, which is as good
unplug -l a/usb
wait $pass && fail "no error although the disk was pulled"
diff -r -x .resonate before a/d
blockdev --flushbufs "$loop"
losetup -d "$loop"
loop=$(losetup -f --show image) # a disk that is plugged in again is a new device
fsck.exfat -y "$loop" >/dev/null || true # it reports repairs by its exit code
pass_a
pass_b
diff -r -x .resonate before a/d
diff -r -x .resonate before b/d
