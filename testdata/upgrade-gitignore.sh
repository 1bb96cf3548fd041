#!/usr/bin/env bash
# A folder that the release has shared goes on syncing what .gitignore files list, also with a machine that joins later.
# In one that it has only scanned, they count. TestUpgrade runs it. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-gitignore.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop
ln -s "$OLD" "$hosts/bin/released"
cd "$hosts/desktop"

# write FOLDER TEXT FILE...
write() { for file in "${@:3}"; do mkdir -p "$(dirname "$1/$file")" && echo "$2" >"$1/$file"; done; }
has() { for file in "${@:3}"; do grep -qx "$2" "$1/$file" || { echo "$1/$file is not \"$2\"" >&2; return 1; }; done; }
lacks() { for file in "${@:2}"; do [ ! -e "$1/$file" ] || { echo "$1/$file exists" >&2; return 1; }; done; }
# pass PROGRAM FOLDER PEER
pass() { mkdir -p "$3" && on desktop "$1" sync "$2" -peer "$PWD/$3" -yes -timeout 60s; }

synced=(app/main.c app/.env app/out/x)
for folder in old scanned; do
	write $folder first "${synced[@]}" server.pem
	printf '%s\n' .env out/ '*.log' >$folder/app/.gitignore
	git init -q $folder/app
	on desktop released ignore '*.pem' -dir $folder
done
pass released old copy
has copy first "${synced[@]}"

write old upgraded "${synced[@]}" app/new.log
pass resonate old copy
has copy upgraded "${synced[@]}" app/new.log
write copy back "${synced[@]}"
pass resonate old copy
has old back "${synced[@]}"
lacks copy server.pem .resonateignore

# A newcomer keeps what git has ignored there so far, and from then on syncs as the folder does.
write late secret tool/key
echo '*key' >late/tool/.gitignore
pass resonate late old
has late back "${synced[@]}"
write late joined "${synced[@]}" tool/new.key
pass resonate late old
has old joined "${synced[@]}" tool/new.key
lacks old tool/key

in_background desktop desktop.log released -dir scanned
until_true 60 "the release has scanned the folder" on desktop released wait -dir scanned
down desktop TERM
pass resonate scanned first
has first first app/main.c
lacks first app/.env app/out/x server.pem
