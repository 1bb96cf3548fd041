# Homes behind NAT, for the relay's scripts. It extends hosts.sh, whose switch is the internet here; its first machine must
# be "server".
#
#   behind ROUTER NAME [--random-fully]    moves a machine behind a router; with the flag, each connection gets another port
#   readme HOST                            starts the README's command for that machine, from the section "Behind NAT"
#   shows NAME TEXT                        resonate status there has the text
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
readme=$(dirname "${BASH_SOURCE[0]}")/../README.md
homes=0
export RESONATE_TEST_LOCKS=cluster # without it, the test binary of cmd/resonate runs daemons that have no locks

behind() {
	local router=$1 name=$2 net=192.168.$((++homes))
	shift 2
	ip -n "$tag-$name" link del eth0
	ip -n "$tag-$router" link add lan type veth peer name eth0 netns "$tag-$name"
	ip -n "$tag-$router" addr add "$net.1/24" dev lan
	ip -n "$tag-$router" link set lan up
	ip -n "$tag-$router" route add default via 10.99.0.1 # which forwards nothing: private addresses get no answer
	ip -n "$tag-$name" addr add "$net.2/24" dev eth0
	ip -n "$tag-$name" link set eth0 up
	ip -n "$tag-$name" route add default via "$net.1"
	on server bash -c 'echo 0 >/proc/sys/net/ipv4/ip_forward'
	on "$router" bash -ec 'echo 1 >/proc/sys/net/ipv4/ip_forward
		iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE "$@"
		for chain in INPUT FORWARD; do iptables -A $chain -i eth0 -m conntrack --ctstate NEW -j DROP; done' router "$@"
}

address() { grep -om1 'relay://[^ ]*' "$hosts/server.log"; }
code() { grep -o '[0-9A-Z]\{4\}\(-[0-9A-Z]\{4\}\)\{7\}' "$hosts/desktop.log"; }

readme() {
	local line
	line=$(sed -n "/^## Behind NAT/,/^## /s/^ *$1\\$ //p" "$readme")
	case $1 in
	server) echo "10.99.0.1 server.example.net" >>"$hosts/hosts" ;;
	desktop) until_true 60 "the relay prints its address" address ;;
	laptop) until_true 60 "the invitation is printed" code && line=${line/CODE/$(code)} ;;
	esac
	[ "$1" = server ] || line=$(sed "s|relay://[^ ]*|$(address)|" <<<"$line")
	echo "$1\$ $line"
	in_background "$1" "$1.log" bash -c "exec $line"
}

shows() { on "$1" resonate status -dir shared | grep -F -- "$2"; }

# paired: desktop and laptop have paired by the README, and sync.
paired() {
	mkdir "$hosts/desktop/shared"
	readme server
	readme desktop
	readme laptop
	until_true 60 "laptop has joined" grep joined "$hosts/laptop.log"
	syncs desktop laptop
}

# syncs FROM TO: a new file arrives.
syncs() {
	head -c 3000000 /dev/urandom >"$hosts/$1/shared/from-$1-$RANDOM"
	until_true 60 "$2 has what $1 has made" same "$1" "$2"
}

# locks HOLDER OTHER: a lock of one machine excludes the other.
locks() {
	local code=0
	until_true 60 "$1 gets a lock" on "$1" resonate lock -dir shared -wait 10s "shared/$1.lock"
	on "$2" resonate lock -dir shared -wait 0 "shared/$1.lock" || code=$?
	[ "$code" = 4 ] || { echo "$2 asked for the lock of $1: exit code $code, want 4" >&2; return 1; }
}
