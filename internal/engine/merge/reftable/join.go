package reftable

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/pkg/appfiles/gitrepo"
)

// A Join adds to one stack what only another has.
type Join struct {
	Objects     string // the repository's directory of objects
	Shallow     []byte // its file "shallow", which lists the commits whose parents it lacks; or nil
	Kept, Other Stack
	OnlyHead    bool   // Other is of a linked work tree, so only its detached HEAD counts
	Suffix      string // for the name of a ref of Other whose name Kept uses otherwise
}

// Run returns the joined stack, and the refs that have got the suffix. A ref that only one side has stays, even if the
// other has deleted it.
func (j Join) Run(ctx context.Context) (joined Stack, renamed []string, err error) {
	temp, err := os.MkdirTemp("", "resonate-refs-")
	if err != nil {
		return joined, nil, err
	}
	defer os.RemoveAll(temp)
	m := merger{
		kept: j.open(ctx, filepath.Join(temp, "kept"), j.Kept), other: j.open(ctx, filepath.Join(temp, "other"), j.Other),
		suffix: j.Suffix,
	}
	m.refs = m.kept.refs()
	if !j.OnlyHead {
		m.joinHead()
		theirs := m.other.refs()
		for _, ref := range slices.Sorted(maps.Keys(theirs)) {
			m.joinRef(ref, theirs[ref])
		}
	}
	head, _ := m.kept.head()
	if id, _ := m.other.head(); id != "" && id != head {
		m.setAside("refs/heads/detached", id)
	}
	if err := cmp.Or(m.kept.err, m.other.err); err != nil {
		return joined, nil, err
	}
	joined, err = m.kept.stack()
	return joined, m.renamed, err
}

type merger struct {
	kept, other *repository
	refs        map[string]string // of kept
	suffix      string
	renamed     []string
}

// joinHead takes the other side's branch if only that side has moved HEAD. The files are then of that branch.
func (m *merger) joinHead() {
	_, mine := m.kept.head()
	_, theirs := m.other.head()
	if mine == "" || theirs == "" || mine == theirs {
		return
	}
	short, long := m.kept.log(gitrepo.HeadName), m.other.log(gitrepo.HeadName)
	if len(short) < len(long) && slices.Equal(short, long[len(long)-len(short):]) {
		m.kept.git("symbolic-ref", "--", gitrepo.HeadName, theirs)
	}
}

// joinRef adds a ref of the other side.
func (m *merger) joinRef(ref, theirs string) {
	switch mine := m.refs[ref]; {
	case ref == gitrepo.StashName:
		m.joinStashes()
	case mine == theirs:
	case mine == "" && !m.clashes(ref):
		m.set(ref, theirs)
	case gitrepo.RoleOf(gitrepo.DirName+"/"+ref) == gitrepo.RemoteRef: // the next fetch sets it
	case mine == "":
		m.setAside(ref, theirs)
	default:
		ahead, behind := m.kept.had(ref, theirs), m.other.had(ref, mine)
		if ahead == behind {
			m.setAside(ref, theirs)
		} else if behind {
			m.set(ref, theirs)
		}
	}
}

func (m *merger) joinStashes() {
	for _, entry := range slices.Backward(m.other.log(gitrepo.StashName)) {
		if id, message, _ := strings.Cut(entry, " "); !m.kept.had(gitrepo.StashName, id) {
			m.kept.git("update-ref", "--create-reflog", "-m", cmp.Or(message, "from a conflict"), gitrepo.StashName, id)
		}
	}
}

// clashes reports whether git would refuse a new ref, as it does a/b beside a.
func (m *merger) clashes(ref string) bool {
	for other := range m.refs {
		if strings.HasPrefix(ref, other+"/") || strings.HasPrefix(other, ref+"/") {
			return true
		}
	}
	return false
}

// setAside keeps an object under a free name like that of ref.
func (m *merger) setAside(ref, id string) {
	name := ref + m.suffix
	for m.clashes(name) && strings.Count(name, "/") > 1 {
		last := strings.LastIndexByte(name, '/')
		name = name[:last] + "-" + name[last+1:]
	}
	for m.refs[name] != "" && m.refs[name] != id {
		name += "-2"
	}
	m.set(name, id)
	m.renamed = append(m.renamed, name)
}

func (m *merger) set(ref, id string) {
	m.kept.git("update-ref", "--no-deref", "-m", "resonate: resolve a conflict", ref, id)
	m.refs[ref] = id
}
