#!/usr/bin/env bash
# The guide's recipe for a phone, with a real sshd, and rclone in the place of the phone. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/phone.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
recipe() { sed -n '/^## A phone/,/^## /s/^    //p' "$(dirname "${BASH_SOURCE[0]}")/../docs/guide.md"; }

hosts_up server desktop phone
chmod 755 "$hosts"
rm "$hosts/bin/resonate" && cp "$RESONATE" "$hosts/bin/resonate" # where an ordinary user can run it
mkdir "$hosts/srv" "$hosts/desktop/shared"
cp -a /etc "$hosts/etc"
rm -f "$hosts"/etc/ssh/{ssh_host_*,sshd_config.d/*}
cp "$hosts/hosts" "$hosts/etc/hosts"
# The server has accounts and a /srv of its own.
on_server=(bash -c 'mount --bind "$0/etc" /etc; mount --bind "$0/srv" /srv; mount -t tmpfs none /run; mount -t tmpfs none /var/log
	mkdir /run/sshd; exec "$@"' "$hosts")
as_user=("${on_server[@]}" setpriv --reuid 61001 --regid 61001 --clear-groups)
echo "user:x:61001:61001::$hosts/server:/bin/sh" >>"$hosts/etc/passwd"
echo "user:x:61001:" >>"$hosts/etc/group"
chown 61001:61001 "$hosts/server"

on server "${on_server[@]}" bash -ec "$(recipe | sed '/^Match/,$d; s/YOU/user/g')"
ssh-keygen -q -t ed25519 -N '' -f "$hosts/etc/ssh/ssh_host_ed25519_key"
ssh-keygen -q -t ed25519 -N '' -f "$hosts/phone/key"
cp "$hosts/phone/key.pub" "$hosts/etc/ssh/phone_keys"
recipe | sed -n '/^Match/,$p' >>"$hosts/etc/ssh/sshd_config"
in_background server sshd.log "${on_server[@]}" "$(command -v sshd)" -D -e -o PidFile=none

echo "first password" >"$hosts/desktop/shared/passwords.kdbx"
in_background desktop desktop.log resonate invite -dir shared
code() { grep -om1 '[0-9A-Z]\{4\}\(-[0-9A-Z]\{4\}\)\{7\}' "$hosts/desktop.log"; }
until_true 60 "the invitation is printed" code
in_background server server.log "${as_user[@]}" resonate join desktop.local:7373 "$(code)" -dir /srv/phone/shared
until_true 60 "the server has the folder" test -f "$hosts/srv/phone/shared/passwords.kdbx"

phone() { on phone rclone -q --config /dev/null --sftp-host server.local --sftp-user phone --sftp-key-file key --sftp-disable-hashcheck "$@"; }
until_true 60 "the phone logs in" phone lsf :sftp:
[ "$(phone lsf :sftp:/)" = shared/ ]
[ "$(phone lsf :sftp:/../..)" = shared/ ]
login=(ssh -F none -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no -i key phone@server.local)
if on phone "${login[@]}" echo a shell </dev/null 2>&1 | grep -x 'a shell'; then exit 1; fi

mkdir "$hosts/phone/photos"
for i in 1 2 3 4; do head -c 3000000 /dev/urandom >"$hosts/phone/photos/$i.jpg"; done
phone copy --bwlimit 2M photos :sftp:photos # so slowly that parts are sent
until_true 60 "the photos arrive whole" diff -r "$hosts/phone/photos" "$hosts/desktop/shared/photos"

phone copyto :sftp:passwords.kdbx passwords.kdbx
echo "second password" >>"$hosts/phone/passwords.kdbx"
phone copyto passwords.kdbx :sftp:passwords.kdbx
until_true 60 "the phone's edit arrives" cmp "$hosts/phone/passwords.kdbx" "$hosts/desktop/shared/passwords.kdbx"
on desktop resonate history -dir shared shared/passwords.kdbx | grep passwords.kdbx
echo "third password" >>"$hosts/desktop/shared/passwords.kdbx"
has_third() { phone cat :sftp:passwords.kdbx | grep third; }
until_true 60 "the phone sees the desktop's edit" has_third
[ -z "$(find "$hosts/desktop/shared" -name '*conflict*')" ]
