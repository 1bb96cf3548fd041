#!/usr/bin/env bash
# The current program and a release take turns on one history. Each must list, count and restore what the other has kept,
# and the current one must list the history of a peer that runs the release. TestUpgrade runs it for each release. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-history.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop
ln -s "${OLD:?name the released program}" "$hosts/bin/released"
work() { (cd "$hosts/desktop/shared" && sh -ec "$1") && until_true 60 "the laptop has it: $1" same desktop laptop; }
lists() { [ "$(on laptop "$1" history -dir shared -json | tee -a /dev/stderr | grep -o '.resonate/history/' | wc -l)" = "$2" ]; }
counts() { on laptop resonate status -dir shared -json | grep -A3 '^  "history"' | grep "\"versions\": $1,"; }
run() { down laptop TERM && in_background laptop laptop.log "$1" -dir shared; }
finds_renamed() { on desktop resonate history -dir shared b/renamed | grep 'as a/note'; }
has() { grep -x "$2" "$hosts/laptop/shared/$1"; }

mkdir -p "$hosts"/desktop/shared/{a,b}
echo 0 | tee "$hosts"/desktop/shared/{a/note,b/letter} >/dev/null
in_background desktop desktop.log resonate invite -dir shared
until_true 60 "the desktop invites" grep 'resonate join' "$hosts/desktop.log"
in_background laptop laptop.log released $(grep -om1 'join [^ ]* [^ ]*' "$hosts/desktop.log") -dir shared
until_true 60 "the release has joined" same desktop laptop
work 'echo 1 >../new && mv ../new a/note'
work 'mv a/note b/renamed'
until_true 60 "the release keeps a version" lists released 1
if on laptop released help history | grep -e -local >/dev/null; then # it shares its history
	until_true 60 "the desktop finds it under the old name" finds_renamed
fi
state=$(ls -d "$hosts"/laptop/.local/state/resonate/*/audit | xargs dirname)

run resonate
until_true 60 "the current program counts it" counts 1
work 'echo 1 >../new && mv ../new b/letter'
# These long paths fill a file of the audit log, which then gets an index.
deep=$(printf '%0200d/' {1..9})
work "mkdir -p $deep && cd $deep && touch \$(seq 600)"
work 'touch last'
until_true 60 "the audit log has an index" test -s "$state/audit/index.1"
until_true 60 "the current program lists both" lists resonate 2
down laptop TERM
test -s "$state/history-totals"

run released
until_true 60 "the release lists both" lists released 2
on laptop released audit verify -dir shared
until_true 60 "the release restores" on laptop released restore -dir shared b/letter
has b/letter 0
until_true 60 "the release has kept what that replaced" lists released 3
until_true 60 "the desktop has the restored file" same desktop laptop

run resonate
until_true 60 "the current program counts what the release has added" counts 3
on laptop resonate restore -dir shared b/renamed
has b/renamed 0
on laptop resonate audit verify -dir shared
