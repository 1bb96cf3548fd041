#!/usr/bin/env bash
# From nothing on the other machine to two folders in sync with one command, over a real sshd; then resonate sync with
# that machine, and the question before two full folders are merged. Run it as root on Linux, with OpenSSH:
#   RESONATE=$(which resonate) testdata/first-contact.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"

hosts_up desktop laptop
sshd_up /usr/bin:/bin
here=$hosts/laptop there=$hosts/desktop out=$hosts/out.log
export far=root@desktop.local:$there

# exits CODE LINE runs a line on laptop without a terminal, and typed CODE ANSWER LINE runs it on one.
exits() {
	local code=0
	on laptop bash -c "$2" </dev/null >"$out" 2>&1 || code=$?
	[ "$code" = "$1" ] || { echo "$2: exit code $code, want $1" >&2; exit 1; }
}
typed() { exits "$1" "echo $2 | SHELL=/bin/bash script -qfec '$3' /dev/null"; }
says() { grep -q -- "$1" "$out" || { echo "the output lacks: $1" >&2; exit 1; }; }
state() { find "$here" "$there" -printf '%p %s %T@ %C@\n' | sort; }
unchanged() { diff <(echo "$before") <(state); }
# The remote end exits a moment after the connection has ended.
at_rest() { [ "$(ip netns pids "$tag-desktop" | wc -l)" = 1 ]; }

# Login scripts may print something. bash reads this file when sshd starts it.
echo 'echo Welcome; printf "no newline"' >"$there/.bashrc"

mkdir -p "$here/shared/dir"
echo one >"$here/shared/dir/one"
before=$(state)
exits 0 'resonate sync shared -peer $far/shared -dry-run'
says 'send  *dir/one'
exits 1 'resonate sync shared -peer $far/shared'
says 'add -yes'
typed 1 n 'resonate sync shared -peer $far/shared'
unchanged
echo "ok: nothing is changed by a dry run, or without consent"

typed 0 y 'resonate sync shared -peer $far/shared'
says 'created the folder'
same desktop laptop
cmp "$there/.local/bin/resonate" "$RESONATE"
echo "ok: one command copies the program, creates the folder and syncs it"

until_true 60 "the remote end has exited" at_rest
rm "$there/shared/dir/one"
head -c 20000000 /dev/urandom >"$there/shared/large"
before=$(state)
exits 0 'resonate sync shared -dry-run'
says 'delete here  *dir/one'
says 'receive  *large'
unchanged
exits 0 'resonate sync shared'
same desktop laptop
[ -e "$here/shared/large" ]
echo "ok: the address is remembered, the program is found again, and the remote scan is awaited"

for name in once daemon script; do
	mkdir "$here/$name" "$there/$name"
	echo here >"$here/$name/mine"
	echo there >"$there/$name/theirs"
done
until_true 60 "the remote end has exited" at_rest
before=$(state)
for command in 'sync once' '-dir once'; do
	typed 1 n "resonate $command -peer $far/once"
	says '1 only there'
	unchanged
done
typed 0 y 'resonate sync once -peer $far/once'
typed 0 n 'resonate sync once -peer $far/once' # no second question
exits 0 'resonate sync script -peer $far/script'
[ -e "$here/once/theirs" ]
[ -e "$there/script/mine" ]
echo "ok: a person is asked before a merge, and a script is not"

until_true 60 "the remote end has exited" at_rest
rm "$there/.local/bin/resonate"
in_background laptop laptop.log resonate -dir daemon -peer "$far/daemon" -yes
until_true 60 "the daemon copies the program and merges, with -yes" test -e "$there/daemon/mine"
echo late >"$there/daemon/late"
exits 0 'resonate sync daemon'
[ -e "$here/daemon/late" ]

down desktop KILL
exits 3 'resonate sync shared -timeout 1s'
exits 3 'resonate sync shared -dry-run'
