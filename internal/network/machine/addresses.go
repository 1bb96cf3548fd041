package machine

import (
	"net"
	"net/netip"
	"slices"
)

const (
	// half is half of the addresses at which a member is dialled. Neither a node's own nor its machine's may displace
	// all of the others.
	half = 8
	// portsOfHost is how many ports of one host are preferred to other hosts. Any port leads to each folder.
	portsOfHost = 2
	// maxInherited bounds Machine.Inherited.
	maxInherited = 4
)

// Addresses returns where the local node via dials a node, the likeliest first: at the address that the user has set,
// at own, which are those that via has for it, and at those that other folders have for its machine.
func (k *Known) Addresses(via, node string, own []string) []string {
	m := k.of[node]
	if m == nil {
		return own
	}
	shared, spare := spread(m.addresses(func(at folderNode) bool { return at.via != via || at.node.ID != node }))
	set := m.setAddress()
	first := own[:min(len(own), half)]
	all := distinct(slices.Concat(set, withPorts(set, own), first, shared, withPorts(shared, own), spare, own))
	// A node that announces no address listens only on loopback, and has to dial. A pass must not wait for it.
	if m.node(node).Claimed && len(own) == 0 {
		return slices.DeleteFunc(all, func(addr string) bool { return !isLoopback(addr) })
	}
	return all
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// Addresses returns the addresses of the machine, the likeliest first.
func (m *Machine) Addresses() []string {
	first, spare := spread(m.addresses(func(folderNode) bool { return true }))
	return distinct(slices.Concat(m.setAddress(), first, spare))
}

func (m *Machine) setAddress() []string {
	if m.Address == "" {
		return nil
	}
	return []string{m.Address}
}

// inherit keeps the addresses of a membership that ends, which may be the only way to the machine's other folders. It
// leaves out the IP addresses that the machine has announced: its other nodes do that too.
func (m *Machine) inherit(in *Membership) {
	if !m.Removed.IsZero() {
		return
	}
	ended := slices.DeleteFunc(slices.Concat(in.Joined, []string{in.Reached}), func(addr string) bool {
		return addr == "" || !hasName(addr) && slices.Contains(in.Announced, addr)
	})
	all := distinct(append(ended, m.Inherited...))
	m.Inherited = all[:min(len(all), maxInherited)]
}

// addresses returns those of some memberships, and the inherited ones. Host names that were joined come first, because
// they follow the machine. Then come those of the newest profile, those that have worked, and those of older profiles.
func (m *Machine) addresses(use func(folderNode) bool) []string {
	var all []*Membership
	for at, in := range m.current() {
		if use(at) {
			all = append(all, in)
		}
	}
	slices.SortStableFunc(all, func(a, b *Membership) int { return b.Time.Compare(a.Time) })
	var joined, likely, announced []string
	for i, in := range all {
		joined, announced = append(joined, in.Joined...), append(announced, in.Announced...)
		if in.Reached != "" {
			likely = append(likely, in.Reached)
		}
		if i == 0 {
			likely = append(likely, in.Announced...)
		}
	}
	joined = append(joined, m.Inherited...)
	named := slices.DeleteFunc(slices.Clone(joined), func(addr string) bool { return !hasName(addr) })
	return distinct(slices.Concat(named, likely, announced, joined))
}

func hasName(addr string) bool {
	_, err := netip.ParseAddrPort(addr)
	return err != nil
}

// withPorts combines the hosts in addresses with the node's own port. The port that came with a host may be that of
// a stopped folder, or of an earlier release, which leads to no other.
func withPorts(addresses, own []string) (combined []string) {
	if len(own) == 0 {
		return nil
	}
	_, port, _ := net.SplitHostPort(own[0])
	for _, addr := range addresses {
		if host, _, err := net.SplitHostPort(addr); err == nil {
			combined = append(combined, net.JoinHostPort(host, port))
		}
	}
	return combined
}

// spread returns the first portsOfHost addresses of each host, and as many spare ones.
func spread(addresses []string) (first, spare []string) {
	ports := map[string]int{}
	for _, addr := range addresses {
		host, _, _ := net.SplitHostPort(addr)
		if ports[host]++; ports[host] <= portsOfHost {
			first = append(first, addr)
		} else if ports[host] <= 2*portsOfHost {
			spare = append(spare, addr)
		}
	}
	return first, spare
}

// distinct removes repetitions from a list.
func distinct(list []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(list, func(s string) bool {
		repeated := seen[s]
		seen[s] = true
		return repeated
	})
}
