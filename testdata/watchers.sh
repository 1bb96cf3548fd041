#!/usr/bin/env bash
# Four programs watch the server's folder: inotifywait, MiniDLNA, lsyncd and Python's watchdog. After each kind of
# incoming change, what each has heard must match the folder. COMMAND runs the server's program. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/watchers.sh COMMAND...
SERVER=("$@")
. "$(dirname "$0")/two-daemons.inc"

# song PATH [BYTES]: saves a new song on the laptop, by a rename.
song() {
	/usr/bin/python3 -c 'import os, sys, wave
with wave.open("song", "wb") as w: w.setparams((1, 2, 8000, 0, "NONE", "")); w.writeframes(os.urandom(int(sys.argv[1])))' "${2:-$((RANDOM % 8000 * 2 + 2000))}"
	mv song "laptop/$1"
}

mkdir -p laptop/{a,many} server mirror library
song a/edited.wav
song a/large.wav 40000000
for name in {a/{renamed,deleted,over,under,conflict},many/{1..12}}; do song "$name.wav"; done
start_laptop
start_server
synced 'the first sync'

inotifywait -m -r -e create,delete,move,close_write --format '%e %w%f' @server/.resonate server/ >events 2>inotifywait.log &
printf 'media_dir=%s\ndb_dir=%s\nlog_dir=%s\nnetwork_interface=lo\n' "$work/server" "$work/library" "$work/library" >minidlna.conf
minidlnad -S -f "$work/minidlna.conf" -P "$work/library/pid" -u root >minidlna.log 2>&1 &
# Its direct mode repeats each event on the mirror.
printf 'sync{default.direct, source="%s/", target="%s/", delay=0, exclude={"/.resonate"}}\n' "$work/server" "$work/mirror" >lsyncd.conf
lsyncd -nodaemon lsyncd.conf >lsyncd.log 2>&1 &
/usr/bin/python3 -u -c 'import sys, time
from watchdog.events import FileSystemEventHandler
from watchdog.observers import Observer
class Print(FileSystemEventHandler):
    def on_created(self, e): print("CREATE", e.src_path)
    def on_modified(self, e): print("MODIFY", e.src_path)
    def on_deleted(self, e): print("DELETE", e.src_path)
    def on_moved(self, e): print("MOVED_FROM", e.src_path); print("MOVED_TO", e.dest_path)
observer = Observer()
observer.schedule(Print(), "server", recursive=True)
observer.start()
print("started", file=sys.stderr)
time.sleep(3600)' >watchdog-events 2>watchdog.log &

songs() { (cd server && find . -name .resonate -prune -o -name '*.wav' -printf '%P %s\n' | sort); }
library() { sqlite3 -separator ' ' library/files.db "select substr(path, length('$work/server/') + 1), size from details where path like '%.wav'" | sort; }
library_matches() { diff <(songs) <(library); }
mirror_matches() { diff -r -x .resonate server mirror; }

# last_event_fits FILE PATH: reports whether the last event of a path says that it is there, or has gone, as is true.
last_event_fits() {
	case $(grep " server/$2\$" "$1" | tail -1) in
	'') return 1 ;;
	MOVED_FROM* | DELETE*) [ ! -e "server/$2" ] ;;
	*) [ -e "server/$2" ] ;;
	esac
}

# heard STEP PATH...: checks all four programs after a change of those paths.
heard() {
	local path
	synced "$1"
	for path in "${@:2}"; do
		eventually "$1: inotifywait is wrong about $path" last_event_fits events "$path"
		eventually "$1: watchdog is wrong about $path" last_event_fits watchdog-events "$path"
	done
	eventually "$1: the mirror of lsyncd differs" mirror_matches
	eventually "$1: the library of MiniDLNA differs" library_matches
	echo "ok: $1"
}

eventually 'inotifywait does not start' grep -q established inotifywait.log
eventually 'watchdog does not start' grep -q started watchdog.log
eventually 'MiniDLNA does not watch' sh -c "grep -qs 'inotify wd' /proc/$(jobs -p %minidlnad)/fdinfo/*"
heard 'the start'

song a/new.wav
heard 'a new file' a/new.wav
song a/edited.wav
heard 'a replaced file' a/edited.wav
printf more >>laptop/a/edited.wav
heard 'an edit in place' a/edited.wav
for _ in 1 2 3; do # the later ones patch an earlier version
	printf more >>laptop/a/large.wav
	heard 'a small edit of a large file' a/large.wav
done
mv laptop/a/renamed.wav laptop/a/other.wav
heard 'a rename' a/renamed.wav a/other.wav
mv laptop/a/over.wav laptop/a/under.wav
heard 'a rename over a file' a/over.wav a/under.wav
rm laptop/a/deleted.wav
heard 'a deletion' a/deleted.wav
mkdir album && cp laptop/a/{new,other}.wav album && mv album laptop/
heard 'a new directory' album
mv laptop/album laptop/record
heard 'a renamed directory' album record

stop laptop
for i in {1..8}; do song "many/$i.wav"; done
rm laptop/many/{9,10}.wav
song many/13.wav
start_laptop
heard 'many changes at once' many/{{1..10},13}.wav
rm -r laptop/many
heard 'a deleted directory' many
sent_nothing_back

stop laptop
printf server >>server/a/conflict.wav
server wait -timeout 1s >/dev/null 2>&1 || true # it has no peer
song a/conflict.wav
start_laptop
heard 'a conflict' a/conflict.wav
server restore "$work/server/a/edited.wav" >/dev/null
heard 'a restore' a/edited.wav
