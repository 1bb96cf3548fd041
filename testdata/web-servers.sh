#!/usr/bin/env bash
# Runs the start script of docs/advanced/web-servers.md, with ~/site for /srv/site. Run it as root on Linux:
#   RESONATE=$(which resonate) testdata/web-servers.sh
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
page=$(dirname "${BASH_SOURCE[0]}")/../docs/advanced/web-servers.md

[ "$(wc -w <"$page")" -le 700 ] || { echo "the page has more than 700 words" >&2; exit 1; }
hosts_up web1 web2 web3 web4 web5
# host -supervise runs the program by its real path, and a test binary is the program only by this name.
cp --remove-destination "$RESONATE" "$hosts/bin/resonate"
sed -n '/^```sh$/,/^```$/ { /^```/d; s#/srv/site#~/site#g; p }' "$page" >"$hosts/bin/start-script"
printf '#!/bin/sh\ncat conf/site.conf >~/loaded\n' >"$hosts/bin/sudo" # stands for nginx
chmod +x "$hosts/bin/start-script" "$hosts/bin/sudo"

# boot CODE HOST...: runs the script on all of them at once.
boot() {
	local name pid all=()
	for name in "${@:2}"; do
		echo "$1" >"$hosts/$name/site-code"
		in_background "$name" "$name.log" start-script
		all+=($!)
	done
	for pid in "${all[@]}"; do wait "$pid"; done
	for name in "${@:2}"; do
		[ "$(stat -c %a "$hosts/$name/site/conf"{,/site.conf} | xargs)" = "2775 664" ]
		until_true 60 "the hook has run on $name" cmp "$hosts/web1/site/conf/site.conf" "$hosts/$name/loaded"
	done
}
invite() { on web1 resonate invite -dir site -reusable "$@" | awk '/resonate join/ { print $4 }'; }
metrics() { on web2 curl -fsS -H "Authorization: Bearer $1" http://localhost:7372/metrics; }

mkdir -p "$hosts/web1/site/conf"
echo one >"$hosts/web1/site/conf/site.conf"
on web1 resonate start site -file-mode 0664 -dir-mode 2775
boot "$(invite -ttl 1h)" web2 web3
code=$(invite -ttl 90d -ephemeral 10s)
boot "$code" web4 web5
boot "$code" web4

echo two >"$hosts/web5/site/conf/site.conf"
until_true 60 "web2 has reloaded" grep two "$hosts/web2/loaded"
on web5 resonate wait -dir site
down web5 KILL
until_true 90 "web2 no longer waits for web5" on web2 resonate status -all -check
grep -q two "$hosts/web1/site/conf/site.conf"

metrics "$(cat "$hosts/web2/.local/state/resonate/machine/metrics-token")" >"$hosts/metrics.log"
grep -Fx "resonate_up{folder=\"$hosts/web2/site\"} 1" "$hosts/metrics.log"
[ "$(grep -c '^resonate_peer_connected{folder=.*,peer=.*} 1$' "$hosts/metrics.log")" = 3 ]
if metrics wrong; then echo "the metrics need no token" >&2; exit 1; fi
