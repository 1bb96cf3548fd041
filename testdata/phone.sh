#!/usr/bin/env bash
# Real SFTP clients in the place of a phone: OpenSSH, sshfs, rclone, paramiko and JSch. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/phone.sh
source "$(dirname "${BASH_SOURCE[0]}")/phone/setup.sh"
arrives() { until_true 60 "$1" diff -r "$phone/$1" "$laptop/$1"; }
no_conflicts() { [ -z "$(find "$laptop" "$server" -name '*.conflict-*')" ]; }
photos() { mkdir -p "$phone/$1/Summer é" && for i in 1 2 3 "Summer é/a b"; do head -c 700000 /dev/urandom >"$phone/$1/$i.jpg"; done; }

# An app that leaves its save unfinished, and stays connected. This takes a minute, so the others run meanwhile.
add_device slow
echo old >"$server/slow.txt" && echo new >"$phone/slow.txt"
in_background phone slow.log sftp -F slow.ssh -b <(printf '%s\n' 'put slow.txt slow.txt.part' 'rm slow.txt' '!touch begun; until [ -e go ]; do sleep 1; done') server
until_true 60 "the save has begun" test -e "$phone/begun"
grep -q old "$server/slow.txt"

echo "== OpenSSH"
add_device openssh && photos openssh
touch -d '2020-01-02 03:04:05 UTC' "$phone/openssh/1.jpg"
printf '%s\n' 'put -pr openssh' 'get -r openssh back' 'rename openssh/2.jpg openssh/two.jpg' 'df' 'ls -l openssh' | on phone sftp -F openssh.ssh -b - server
diff -r "$phone/openssh" "$phone/back"
mv "$phone/openssh/2.jpg" "$phone/openssh/two.jpg" && echo shorter >"$phone/openssh/3.jpg"
on phone scp -F openssh.ssh openssh/3.jpg server:openssh/
arrives openssh
[ "$(stat -c %Y "$laptop/openssh/1.jpg")" = 1577934245 ]
if on phone ssh -F openssh.ssh server true; then exit 1; fi

echo "== sshfs"
add_device sshfs && photos sshfs && mkdir "$phone/mnt"
on phone bash -ec 'sshfs -F "$PWD/sshfs.ssh" server:/ mnt; trap "cd; umount mnt" EXIT
	cp -r sshfs mnt/
	for dir in sshfs mnt/sshfs; do (cd $dir
		echo one >notes.txt; echo two >>notes.txt; sed -i s/one/1/ notes.txt
		truncate -s 1000 1.jpg; printf patch | dd of=2.jpg bs=1 seek=5000 conv=notrunc status=none
		mv "Summer é" Autumn; rm 3.jpg; mkdir empty; rmdir empty)
	done
	diff -r sshfs mnt/sshfs'
arrives sshfs

echo "== rclone"
printf '%s\n' '[p]' 'type = sftp' 'host = server' "port = $(field phone port)" 'user = phone' "known_hosts_file = $phone/known_hosts" \
	"pass = $(on phone rclone --config /dev/null obscure "$(field phone password)")" >"$phone/rclone.conf"
rclone() { on phone rclone --config rclone.conf --retries 1 --low-level-retries 1 "$@"; }
photos camera && rclone sync --transfers 16 camera p:camera
echo cropped >"$phone/camera/1.jpg" && rm "$phone/camera/2.jpg" && rclone sync camera p:camera
arrives camera
rclone bisync --resync camera p:camera
echo laptop >"$laptop/camera/3.jpg" && echo phone >"$phone/camera/4.jpg"
until_true 60 "the laptop's edit" grep -q laptop "$server/camera/3.jpg"
rclone bisync camera p:camera
echo "phone, after the laptop" >"$phone/camera/3.jpg" && rclone bisync camera p:camera
arrives camera
grep -q phone "$laptop/camera/3.jpg"

for client in paramiko jsch; do
	echo "== $client"
	photos $client && rm -r "$phone/$client/Summer é"
	$client mkdir $client put $client/1.jpg $client/1.jpg put $client/1.jpg $client/2.jpg put $client/2.jpg $client/2.jpg \
		put $client/3.jpg $client/new rename $client/new $client/3.jpg put $client/1.jpg $client/gone rm $client/gone get $client/3.jpg got
	cmp "$phone/got" "$phone/$client/3.jpg"
	arrives $client
done
no_conflicts

until_true 90 "the unfinished save keeps its own name" cmp "$phone/slow.txt" "$laptop/slow.txt.part"
reappears() { echo 'get slow.txt reappeared' | on phone sftp -F slow.ssh -b - server || { sleep 2 && false; }; } # logins are limited
until_true 120 "the removed file reappears" reappears
grep -q old "$phone/reappeared"
touch "$phone/go"

on server resonate remove shared -yes
[ "$(on server resonate devices -json)" = '[]' ]
