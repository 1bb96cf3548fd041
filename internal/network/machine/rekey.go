package machine

import "slices"

// A machine gets a new key with a new machine ID, as when its system is installed again and its home is kept. Its nodes
// then claim that key. Such a claim needs both the node's key and the new one, so no third party can make it.

// maxFurtherKeys bounds the keys that a peer can add to a machine or node.
const maxFurtherKeys = 16

func withKey(keys []string, key string) []string {
	if key == "" || len(keys) >= maxFurtherKeys || slices.Contains(keys, key) {
		return keys
	}
	return append(keys, key)
}

func (m *Machine) hasKey(key string) bool { return m.Key == key || slices.Contains(m.LaterKeys, key) }

// byKey returns the machine that has a key, or nil.
func (k *Known) byKey(key string) *Machine {
	if i := slices.IndexFunc(k.Machines, func(m *Machine) bool { return m.hasKey(key) }); i >= 0 {
		return k.Machines[i]
	}
	return nil
}

// reclaim handles a node's claim of another key than its machine's. Under the same name, that is the same machine.
// Under another name, both machines have the node.
func (k *Known) reclaim(n *Node, key, name string) {
	m, other := k.of[n.ID], k.byKey(key)
	otherIsRemoved := other != nil && !other.Removed.IsZero()
	if n.Removed = n.Removed || otherIsRemoved; n.Removed || fitName(name) != m.Claims {
		n.AlsoOn = withKey(n.AlsoOn, key)
		return
	}
	if m.LaterKeys = withKey(m.LaterKeys, key); other != nil {
		k.move(m, other.Nodes...)
	}
}

// Given records that an offer to peer has admitted node. Whichever machine that node claims, it is removed with the
// machine to which the user has offered the folder.
func (s Store) Given(node, peer string) error {
	_, err := s.Update(func(k *Known) error {
		if k.link(node, peer); k.of[peer] != nil {
			n := k.add(node)
			n.AlsoOn = withKey(n.AlsoOn, k.of[peer].Key)
		}
		return nil
	})
	return err
}

// WithAllNodes returns a copy of m that also has the nodes which it shares with other machines.
func (k *Known) WithAllNodes(m *Machine) *Machine {
	all := *m
	all.Nodes = slices.Clone(m.Nodes)
	for _, other := range k.Machines {
		for _, n := range other.Nodes {
			if other != m && n.isAlsoOn(m) {
				all.Nodes = append(all.Nodes, n)
			}
		}
	}
	return &all
}

func (n *Node) isAlsoOn(m *Machine) bool { return slices.ContainsFunc(n.AlsoOn, m.hasKey) }

// SharesNodeWith reports whether a node of one machine is also on the other, so that they may be the same.
func (m *Machine) SharesNodeWith(other *Machine) bool {
	return slices.ContainsFunc(m.Nodes, func(n *Node) bool { return n.isAlsoOn(other) }) ||
		slices.ContainsFunc(other.Nodes, func(n *Node) bool { return n.isAlsoOn(m) })
}
