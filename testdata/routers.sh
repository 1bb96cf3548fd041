# Routers that open ports on request, for the scripts public-*.sh. It extends hosts.sh, and needs nft and miniupnpd.
# The internet is 11.22.33.0/24, because miniupnpd refuses addresses for documentation. It leads nowhere else.
#
#   router NAME N [PROTOCOL]    makes a router of a machine: 11.22.33.N outside, and 192.168.N.1 inside
#   outside NAME ADDRESS        gives it another outer address
#   restart NAME                has it forget all its ports
#   plug NAME ROUTER HOST       moves a machine behind a router, where it is 192.168.N.HOST
#   mapped NAME, closed NAME    whether that router forwards a port
#   says NAME TEXT COMMAND...   that command of resonate prints the text there
source "$(dirname "${BASH_SOURCE[0]}")/hosts.sh"
declare -A inside

router() {
	local name=$1 only='' upnp=yes pmp=yes
	inside[$name]=192.168.$2
	case ${3:-} in # miniupnpd has one switch for NAT-PMP and PCP, whose first byte is the version
	NAT-PMP) upnp=no only='udp dport 5351 @th,64,8 2 drop;' ;;
	PCP) upnp=no only='udp dport 5351 @th,64,8 0 drop;' ;;
	UPnP) pmp=no ;;
	esac
	ip -n "$tag-$name" link add lan address "02:00:00:00:00:0$2" up type bridge mcast_snooping 0
	ip -n "$tag-$name" addr add "192.168.$2.1/24" dev lan
	outside "$name" "11.22.33.$2"
	on "$name" bash -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
	on "$name" nft "table inet filter {
		chain miniupnpd {}; chain prerouting_miniupnpd {}; chain postrouting_miniupnpd {}
		chain input { type filter hook input priority 0; $only iifname eth0 ct state new drop; }
		chain forward { type filter hook forward priority 0; ct status dnat accept; iifname eth0 ct state new drop; }
		chain prerouting { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
		chain postrouting { type nat hook postrouting priority 100; oifname eth0 masquerade; }
	}"
	printf '%s\n' ext_ifname=eth0 listening_ip=lan enable_upnp=$upnp enable_natpmp=$pmp secure_mode=yes ipv6_disable=yes \
		uuid=00000000-0000-4000-8000-000000000001 upnp_table_name=filter upnp_nat_table_name=filter >"$hosts/$name/upnp.conf"
	restart "$name"
}

outside() {
	ip -n "$tag-$1" addr flush dev eth0
	ip -n "$tag-$1" addr add "$2/24" dev eth0
	ip -n "$tag-$1" route add default via "${2%.*}.254"
}

restart() {
	down "$1" KILL
	on "$1" nft 'flush chain inet filter prerouting_miniupnpd; flush chain inet filter miniupnpd'
	rm -f "$hosts/$1.log" "$hosts/$1/upnp.pid"
	in_background "$1" "$1.log" miniupnpd -d -f upnp.conf -P upnp.pid
	until_true 60 "$1 listens" grep -i listening "$hosts/$1.log"
}

plug() {
	ip -n "$tag-$1" link del eth0
	ip -n "$tag-$2" link add "$1" type veth peer name eth0 netns "$tag-$1"
	ip -n "$tag-$2" link set "$1" master lan up
	ip -n "$tag-$1" addr add "${inside[$2]}.$3/24" dev eth0
	ip -n "$tag-$1" link set eth0 up
	ip -n "$tag-$1" route add default via "${inside[$2]}.1"
}

mapped() { on "$1" nft list chain inet filter prerouting_miniupnpd | grep dnat; }
closed() { ! mapped "$1"; }

says() {
	local out
	out=$(on "$1" resonate "${@:3}" 2>&1) || true
	grep -qF -- "$2" <<<"$out" || { printf '%s does not say "%s":\n%s\n' "$1" "$2" "$out" >&2 && return 1; }
}

# shares FROM TO: TO joins the folder "shared" with the line that FROM prints, and runs it in the background.
shares() {
	local address code
	read -r _ _ address code _ < <(on "$1" resonate invite -dir shared | grep 'resonate join')
	on "$2" resonate join "$address" "$code" -dir shared -yes -no-daemon
	on "$2" resonate start shared
	syncs "$1" "$2"
}

syncs() {
	echo "$1" >"$hosts/$1/shared/from-$1-$RANDOM"
	until_true 60 "$2 has what $1 has made" same "$1" "$2"
}
