#!/usr/bin/env bash
# A node of a release syncs, through a current one, with a machine that is only in the store. TestUpgrade runs it for each
# release. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-store.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop office
ln -s "${OLD:?name the released program}" "$hosts/bin/released"

mkdir "$hosts/desktop/shared"
echo desktop >"$hosts/desktop/shared/from-desktop"
in_background desktop desktop.log resonate invite -dir shared
until_true 60 "the current node invites" grep 'resonate join' "$hosts/desktop.log"
in_background laptop laptop.log released $(grep -om1 'join [^ ]* [^ ]*' "$hosts/desktop.log") -dir shared
until_true 60 "the release has joined" same desktop laptop

on desktop resonate store create "$hosts/store" -dir shared -yes >"$hosts/phrase"
on office sh -c 'resonate store join "$0" -dir shared <"$1"' "$hosts/store" "$hosts/phrase"
echo office >"$hosts/office/shared/from-office"
echo laptop >"$hosts/laptop/shared/from-laptop"
rm "$hosts/laptop/shared/from-desktop"

exchange() {
	on desktop resonate wait -dir shared # it refuses the office until it has read the store
	on office resonate sync shared && on desktop resonate wait -dir shared && same desktop laptop && same desktop office &&
		[ "$(ls "$hosts/office/shared" | xargs)" = "from-laptop from-office" ]
}
until_true 60 "the release and the office have each other's changes" exchange
