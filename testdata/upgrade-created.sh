#!/usr/bin/env bash
# A release and a current node have each created an empty file that the other has written. They resolve that by different
# rules, and have to end with one tree that has both texts. A new file of the current node follows no rename of the
# release. TestUpgrade runs it for each release. It needs root:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-created.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
hosts_up desktop laptop
ln -s "${OLD:?name the released program}" "$hosts/bin/released"

work() { (cd "$hosts/$1/shared" && sh -ec "$2"); }
state() { on "$1" resonate tree -dir shared -depth 1 | sed -n '1s/.* state //p' | grep .; }
lists() { on "$1" resonate tree -dir shared | grep "$2"; }
lacks() { state "$1" && ! lists "$@"; }
agree() { same desktop laptop && tree=$(state laptop) && [ "$tree" = "$(state desktop)" ]; }

mkdir "$hosts/desktop/shared"
work desktop 'echo invoice >scan'
in_background desktop desktop.log resonate invite -dir shared
until_true 60 "the current node invites" grep 'resonate join' "$hosts/desktop.log"
in_background laptop laptop.log released $(grep -om1 'join [^ ]* [^ ]*' "$hosts/desktop.log") -dir shared
until_true 60 "the release has joined" agree

down laptop TERM
work laptop 'echo early >monday; touch -d 2020-01-01 tuesday; mv scan filed'
work desktop 'rm scan'
until_true 60 "the deletion is published" lacks desktop scan
work desktop 'echo recipe >scan; echo late >tuesday; touch monday'
work laptop 'echo early >wednesday; touch thursday'
work desktop 'echo late >thursday; touch -d 2020-01-01 wednesday; touch -d 2019-01-01 thursday'
until_true 60 "the new files are published" lists desktop wednesday
in_background laptop laptop.log released -dir shared
until_true 60 "both have one tree" agree
work desktop 'grep -x early monday* && grep -x late tuesday* && grep -x early wednesday* && grep -x late thursday*'
work desktop 'grep -x invoice filed && grep -x recipe scan'
