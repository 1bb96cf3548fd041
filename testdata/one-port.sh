#!/usr/bin/env bash
# A new laptop, which accepts no connections, gets ten folders from a server with one open port, in five commands. Then
# it offers a folder of its own. It needs root: RESONATE=$(which resonate) testdata/one-port.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up server laptop
firewall server -A INPUT -i eth0 -p tcp --syn ! --dport 7373 -j DROP
firewall laptop -A INPUT -i eth0 -p tcp --syn -j DROP
folders=(shared $(seq -f 'folder%g' 2 "${FOLDERS:-10}"))
for folder in "${folders[@]}"; do
	mkdir "$hosts/server/$folder"
	echo "$folder" >"$hosts/server/$folder/file"
	on server resonate start "$folder" >/dev/null
done
arrived() { for folder in "${folders[@]}"; do diff -r -x .resonate "$hosts"/{server,laptop}/"$folder" || return; done; }
one_port() { [ "$(ip netns exec "$tag-$1" ss -Htln | grep -vc 127.0.0.1)" = 1 ]; }

on laptop resonate $(on server resonate invite shared | grep -om1 'join [^ ]* [^ ]*') -dir shared -no-daemon
on laptop resonate start shared
until_true 60 "the first folder arrives" same server laptop
on server resonate offer laptop -all
on laptop resonate offers accept -all -dir .
until_true 60 "all folders arrive" arrived
until_true 60 "the server has one port" one_port server
until_true 60 "the laptop has one port" one_port laptop
on server resonate offer laptop -all | grep 'has all folders'

mkdir "$hosts/laptop/photos"
echo meow >"$hosts/laptop/photos/cat"
on laptop resonate start photos
on laptop resonate offer server -dir photos
mkdir -p "$hosts/server/Backup/photos"
echo junk >"$hosts/server/Backup/photos/junk"
{ on server resonate offers accept -all -dir Backup -mode receive 2>&1 </dev/null || true; } | grep "the folder is not empty"
on server resonate offers accept -all -dir Backup -mode receive -history-age 7d -yes
until_true 60 "the laptop's folder arrives" grep meow "$hosts/server/Backup/photos/cat"
on server resonate status Backup/photos | grep receive-only
grep -x 'history-age = "7d"' "$hosts/server/.config/resonate/photos.toml"
[ ! -e "$hosts/laptop/photos/junk" ]
