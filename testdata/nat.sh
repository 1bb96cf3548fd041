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

# two_networks: desktop and laptop are at home, behind the router "home", which does not forward from the inside to its own
# address. "cafe" is another router.
two_networks() {
	hosts_up server home cafe desktop laptop guest
	behind home desktop
	behind cafe guest
	local router net=0
	for router in home cafe; do
		net=$((net + 1))
		ip -n "$tag-$router" addr flush dev lan
		ip -n "$tag-$router" link add wifi up type bridge
		ip -n "$tag-$router" link set lan master wifi
		ip -n "$tag-$router" addr add "192.168.$net.1/24" dev wifi
	done
	sed -i 's/^10.99.0.4 /192.168.1.2 /' "$hosts/hosts"
	move_to home
}

# move_to ROUTER: the laptop loses its network, and gets one behind that router.
move_to() {
	local net=192.168.1
	[ "$1" = home ] || net=192.168.2
	ip -n "$tag-laptop" link del eth0
	ip -n "$tag-$1" link add laptop type veth peer name eth0 netns "$tag-laptop"
	ip -n "$tag-$1" link set laptop master wifi up
	ip -n "$tag-laptop" addr add "$net.3/24" dev eth0
	ip -n "$tag-laptop" link set eth0 up
	ip -n "$tag-laptop" route add default via "$net.1"
}

# travels: syncing goes on by itself, in both directions, after each move of the laptop.
travels() {
	local router began
	for router in cafe home cafe home; do
		move_to "$router"
		began=$SECONDS
		syncs laptop desktop
		syncs desktop laptop
		echo "at $router after $((SECONDS - began)) s"
	done
	locks laptop desktop
}
