package machine

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"resonate/internal/network/members"
)

// fitName turns any text into a machine's name. That has no colon, unlike a node's, and does not look like a flag.
func fitName(text string) string {
	return strings.TrimLeft(members.FitName(strings.ReplaceAll(text, ":", "-")), "- ")
}

// checkName returns an error unless a user may give a machine this name.
func checkName(name string) error {
	if name == "" || name != fitName(name) {
		return fmt.Errorf("a machine's name has 1 to %d bytes of printable text without a colon, and does not begin with a hyphen", members.MaxName)
	}
	return nil
}

// names returns the names that are taken, in lower case, except by one machine. This machine has one, too.
func (k *Known) names(except *Machine) map[string]bool {
	taken := map[string]bool{strings.ToLower(k.own): k.own != ""}
	for _, m := range k.Machines {
		if m != except && m.Removed.IsZero() && m.Name != "" {
			taken[strings.ToLower(m.Name)] = true
		}
	}
	return taken
}

// freeName returns wanted for a machine, with a number if another has that name.
func (k *Known) freeName(wanted string, m *Machine) string {
	name, taken := wanted, k.names(m)
	for i := 2; taken[strings.ToLower(name)]; i++ {
		name = wanted + "-" + strconv.Itoa(i)
	}
	return name
}

// followNames gives each machine the name in its newest profile, unless the user has chosen one. A machine whose nodes
// were all forgotten before they became known takes none.
func (k *Known) followNames() {
	for _, m := range k.Machines {
		var newest time.Time
		claims := m.Claims
		for _, in := range m.current() {
			if in.Time.After(newest) {
				newest, claims = in.Time, cmp.Or(fitName(in.Claims), "machine")
			}
		}
		if claims != m.Claims && !m.Renamed && m.Removed.IsZero() {
			m.Claims, m.Name = claims, k.freeName(claims, m)
		}
	}
}

// namesake returns the latest machine that has a number in its name because m has that name, or nil.
func (k *Known) namesake(m *Machine) *Machine {
	for _, other := range slices.Backward(k.Machines) {
		numbered := other != m && other.Removed.IsZero() && !other.Renamed && other.Name != other.Claims
		if numbered && strings.EqualFold(other.Claims, m.Name) {
			return other
		}
	}
	return nil
}

// replacedAdvice returns what to do if an absent machine was reinstalled, or "" if no other gives its name. Only the
// user can know that: any machine may give any name.
func (k *Known) replacedAdvice(m *Machine) string {
	other := k.namesake(m)
	if other == nil {
		return ""
	}
	return fmt.Sprintf("%s also calls itself %s; if it has replaced that machine: resonate machines remove %s", other.Name, m.Name, m.word())
}

// RenameAdvice returns how to pass on the name of a machine after its removal, or "" if no other gives that name.
func (k *Known) RenameAdvice(m *Machine) string {
	other := k.namesake(m)
	if other == nil {
		return ""
	}
	name := "NAME"
	if plainWord.MatchString(m.Name) {
		name = m.Name
	}
	return fmt.Sprintf("if %s has replaced it, give it the name: resonate machines rename %s %s", other.Name, other.word(), name)
}

// errNameTaken means that another machine has a name.
var errNameTaken = errors.New("another machine has that name")

// Rename gives a machine a name on this machine.
func (k *Known) Rename(m *Machine, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	if k.names(m)[strings.ToLower(name)] {
		return errNameTaken
	}
	m.Name, m.Renamed = name, true
	return nil
}

var plainWord = regexp.MustCompile(`^[\pL\pN_.-]+$`)

// word returns how to name the machine in a command line, without quotes.
func (m *Machine) word() string {
	if plainWord.MatchString(m.Name) {
		return m.Name
	}
	return m.ID()[:shortID]
}

// Others returns the machines that the user can choose from, by name. own is this machine's key.
func (k *Known) Others(own members.Key) []*Machine {
	others := slices.DeleteFunc(slices.Clone(k.Machines), func(m *Machine) bool {
		local := m.Key == keyText(own) || m.Key == "" && k.Folders[m.Nodes[0].ID] != ""
		return local || !m.Removed.IsZero() || m.Name == "" && len(k.Shares(m)) == 0
	})
	slices.SortStableFunc(others, func(a, b *Machine) int {
		return strings.Compare(strings.ToLower(a.Label()), strings.ToLower(b.Label()))
	})
	return others
}

// minPrefix is the shortest start of an ID that names a machine or node.
const minPrefix = 4

// Match returns those of machines that a user may mean. Nodes choose their own names, so these count only if no machine
// has the wanted ID or name. own is this machine's name, which then means a namesake, such as another user's.
func Match(machines []*Machine, wanted, own string) []*Machine {
	starts := func(id string) bool { return len(wanted) >= minPrefix && strings.HasPrefix(id, wanted) }
	for _, matches := range []func(*Machine) bool{
		func(m *Machine) bool {
			return m.ID() == wanted || m.has(func(n *Node, _ string) bool { return n.ID == wanted })
		},
		func(m *Machine) bool { return m.Name != "" && strings.EqualFold(m.Name, wanted) || starts(m.ID()) },
		func(m *Machine) bool { return wanted == own && m.Claims == own && !m.Renamed },
		func(m *Machine) bool {
			return m.Label() == wanted || m.Resembles(wanted) || m.has(func(n *Node, name string) bool { return name == wanted || starts(n.ID) })
		},
	} {
		if found := slices.DeleteFunc(slices.Clone(machines), func(m *Machine) bool { return !matches(m) }); len(found) > 0 {
			return found
		}
	}
	return nil
}

// Resembles reports whether the machine has neither a key nor a name, but a node that gives this host name.
func (m *Machine) Resembles(name string) bool {
	return m.Key == "" && m.Name == "" && name != "" && m.has(func(_ *Node, node string) bool {
		host, _, _ := strings.Cut(node, ":")
		return strings.EqualFold(host, name)
	})
}

// has reports whether a node of the machine that is still a member matches.
func (m *Machine) has(matches func(n *Node, name string) bool) bool {
	for at, in := range m.current() {
		if matches(at.node, in.Name) {
			return true
		}
	}
	return false
}

// NameMembers tells a folder's set of members what the user calls their machines. own is the name of this machine, or
// "" if the set has to know it.
func (k *Known) NameMembers(set *members.Set, own string) {
	names := map[members.ID]string{}
	for _, member := range slices.Concat(set.List(), set.Guests()) {
		if member.Key == set.Key() && !member.Portable {
			names[member.ID] = own
		} else if m := k.of[member.ID.String()]; m != nil {
			names[member.ID] = m.Name
		}
	}
	set.NameMachines(names)
}
