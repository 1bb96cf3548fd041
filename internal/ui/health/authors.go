package health

import (
	"slices"
	"strings"

	"resonate/internal/control"
)

// WithMachineNames returns conflicts in which each author has the name of its machine, as in the verdict on st. A node
// keeps its own name if its machine has several nodes of the folder, or is not known.
func WithMachineNames(st control.Status, list ...control.Conflict) []control.Conflict {
	machines, nodes := map[string]string{st.NodeID: st.Machine}, map[string]int{st.Machine: 1}
	for _, p := range st.Peers {
		if p.ID != "" && p.ID != st.NodeID && (p.Machine != "" || p.Name != "") {
			machines[p.ID] = machineOf(st, p)
			nodes[machines[p.ID]]++
		}
	}
	named := func(v *control.ConflictVersion) *control.ConflictVersion {
		if v == nil || v.Node == "" {
			return v
		}
		out := *v
		for id, machine := range machines {
			if strings.HasPrefix(id, v.Node) && machine != "" && nodes[machine] == 1 {
				out.Name = machine
			}
		}
		return &out
	}
	list = slices.Clone(list)
	for i := range list {
		c := &list[i]
		c.Mine, c.Copies = named(c.Mine), slices.Clone(c.Copies)
		for k := range c.Copies {
			c.Copies[k] = *named(&c.Copies[k])
		}
		if c.Split != nil {
			c.Split = new(*c.Split)
			c.Split.Old, c.Split.New = named(c.Split.Old), named(c.Split.New)
		}
		if c.Repository != nil {
			c.Repository = &control.RepositoryConflict{Files: WithMachineNames(st, c.Repository.Files...), Advice: c.Repository.Advice}
		}
	}
	return list
}
