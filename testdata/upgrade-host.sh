#!/usr/bin/env bash
# A release sets up ten folders on two machines, with units of their own, and leaves an offer open. The machines are
# upgraded one at a time, and their units move into the host. No folder may have to be paired again.
# TestUpgradeInFull runs it. It needs root, and systemd:
#   OLD=/tmp/released RESONATE=$(which resonate) testdata/upgrade-host.sh
: "${OLD:?name the released program}"
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
source "$here/hosts.sh"
hosts_up desktop laptop
chmod 755 "$hosts"
declare -A user=([desktop]=12341 [laptop]=12342) session
holds=()
trap 'code=$?; for fd in "${holds[@]}"; do exec {fd}>&-; done; wait; (exit $code) && hosts_down || hosts_down' EXIT

# log_in MACHINE starts the systemd of its user. That ends when this script closes its input.
log_in() {
	local fd
	mkdir "$hosts/$1"/{home,bin}
	install "$OLD" "$hosts/$1/bin/resonate"
	mkfifo "$hosts/$1/hold"
	nsenter --net="/run/netns/$tag-$1" unshare --mount --uts sh -c 'hostname "$1"; shift; exec sh "$@"' - "$1" \
		"$here/../cmd/resonate/testdata/user-systemd.sh" "$hosts/$1" "${user[$1]}" <"$hosts/$1/hold" >"$hosts/$1.log" 2>&1 &
	session[$1]=$!
	exec {fd}>"$hosts/$1/hold"
	holds+=("$fd")
	until_true 60 "$1 has a systemd" has_started "$1"
}
# A systemd is "degraded" if any unit has failed, such as one that a file manager's package has installed.
has_started() { [[ $(as "$1" systemctl --user is-system-running) =~ ^(running|degraded)$ ]]; }
as() {
	local home=$hosts/$1/home id=${user[$1]}
	nsenter -t "${session[$1]}" --mount --uts --net setpriv --reuid "$id" --regid "$id" --clear-groups \
		env -i -C "$home" HOME="$home" PATH="$hosts/$1/bin:/usr/bin:/bin" XDG_RUNTIME_DIR="/run/user/$id" "${@:2}" </dev/null
}
folders=(f{0..9})
field() { for f in "${folders[@]}"; do as "$1" resonate status "$f" -json | sed -n "s/^  \"$2\": \(.*\),/\1/p"; done; }
offered() { as laptop resonate offers | grep -w "$1"; }
offer() { as desktop resonate offer laptop -dir "$1" && until_true 60 "$1 is offered" offered "$1"; }
arrived() { for f in "${folders[@]}"; do [ -e "$hosts/desktop/home/$f/$1-laptop" -a -e "$hosts/laptop/home/$f/$1-desktop" ] || return; done; }

# exchange NAME writes a file into each folder of each machine.
exchange() {
	for machine in desktop laptop; do as "$machine" touch "${folders[@]/%//$1-$machine}"; done
	until_true 90 "$1: all folders sync both ways" arrived "$1"
}

log_in desktop
log_in laptop
for f in "${folders[@]}" open; do
	as desktop mkdir "$f"
	as desktop resonate service install -dir "$f" >/dev/null
done
as laptop resonate $(as desktop resonate invite f0 | grep -om1 'join [^ ]* [^ ]*') -dir f0 -no-daemon
as laptop resonate service install -dir f0 >/dev/null
until_true 60 "the first folder connects" as laptop sh -c 'resonate peers -dir f0 -json | grep \"connected\"'
for f in "${folders[@]:1}"; do
	offer "$f"
	as laptop resonate offers accept "$f" -dir "$f" -yes
done
offer open
exchange released

for upgraded in laptop desktop; do
	nodes=$(field "$upgraded" node_id) ports=$(field "$upgraded" listen)
	install "$RESONATE" "$hosts/$upgraded/bin/new"
	mv "$hosts/$upgraded"/bin/{new,resonate}
	if [ "$upgraded" = laptop ]; then # the desktop moves its units while these still run the release
		processes=$(field "$upgraded" pid | sort -u | wc -l)
		as "$upgraded" systemctl --user restart 'resonate*.service'
		[ "$(field "$upgraded" pid | sort -u | wc -l)" = "$processes" ] # an upgrade moves nothing
		exchange "units-$upgraded"
	fi
	as "$upgraded" resonate start -all
	[ "$(field "$upgraded" pid | sort -u)" = "$(as "$upgraded" systemctl --user show resonate --value -p MainPID)" ]
	[ "$(ls "$hosts/$upgraded/home/.config/systemd/user/default.target.wants")" = resonate.service ]
	[ "$(field "$upgraded" node_id)" = "$nodes" ]
	diff <(sed 's/.*://' <<<"$ports") <(field "$upgraded" listen | sed 's/.*://')
	exchange "host-$upgraded"
done

as laptop resonate offers accept open -dir open -yes
folders+=(open)
exchange accepted
until_true 60 "the locks work" as laptop timeout 10 resonate lock -dir f9 file -- true
