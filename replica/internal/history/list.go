package history

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
)

// listPatience is how long a list waits for peers to take what was just changed here.
const listPatience = 2 * time.Second

// Local lists the files and links that this node keeps at and below p: by path, the newest first of each.
func (r *Restorer) Local(p string) (out []control.Kept, err error) {
	versions, err := r.local(p, nil)
	for _, v := range listed(versions) {
		out = append(out, v.Kept)
	}
	return out, err
}

// AllHistory is Local with the versions that the peers keep.
func (r *Restorer) AllHistory(ctx context.Context, p string) (control.AllHistory, error) {
	if err := catalog.CheckPath(p); err != nil {
		return control.AllHistory{}, err
	}
	settled, err := r.Host.Settle(ctx, p, listPatience)
	if err != nil {
		return control.AllHistory{}, err
	}
	s, err := r.survey(ctx, p, settled.Peers, nil)
	defer s.close()
	return control.AllHistory{Versions: listed(s.versions), Unasked: s.unasked}, err
}

func listed(versions []version) (out []control.Version) {
	slices.SortStableFunc(versions, byPathAndAge)
	for _, v := range versions {
		if v.kind != merkle.Dir {
			out = append(out, v.Version)
		}
	}
	return out
}

func byPathAndAge(a, b version) int {
	return cmp.Or(strings.Compare(a.Path, b.Path), b.Time.Compare(a.Time))
}

// local returns this node's versions at and below p, and its directories above p. past may be nil.
func (r *Restorer) local(p string, past *past) (out []version, err error) {
	unnamed := make(map[string]string) // by file in the history: the path, with its name shortened
	walk := func() error {
		out = nil
		return r.Folder.KeptTree(p, func(k control.Kept) error {
			if short, kept, is := r.Folder.Unnamed(k); is {
				unnamed[kept] = short
			}
			if kind := kinds[k.Kind]; kind != 0 {
				out = append(out, version{Version: control.Version{Kept: k}, kind: kind})
			}
			return nil
		})
	}
	if err = walk(); err != nil || len(unnamed) == 0 {
		return out, err
	}
	if past == nil {
		if past, err = readPast(r.Host, p); err != nil {
			return nil, err
		}
	}
	for kept, short := range unnamed {
		r.noteName(kept, short, past)
	}
	err = walk()
	return out, err
}

// noteName saves the full name of a version that an earlier release has shortened, if the audit has it.
func (r *Restorer) noteName(kept, short string, past *past) {
	dir, base := merkle.SplitPath(short)
	parent, _ := past.find(dir)
	for name := range parent.children {
		if folder.KeptName(name) != base {
			continue
		}
		if err := r.Folder.NoteName(kept, name); err != nil {
			r.Log.Warn("cannot write a long name to the history", "path", merkle.Join(dir, name), "cause", err)
		}
	}
}

// A survey is what all reachable histories keep at and below a path. Close it after use.
type survey struct {
	versions []version
	unasked  []string // as in control.AllHistory
	clients  []*client
}

// survey asks all peers at the same time. A peer that fails is no error.
func (r *Restorer) survey(ctx context.Context, p string, peers []Peer, past *past) (*survey, error) {
	s := &survey{clients: make([]*client, len(peers)), unasked: make([]string, len(peers))}
	lists := make([][]version, len(peers))
	var asking sync.WaitGroup
	for i, peer := range peers {
		switch {
		case peer.Open == nil:
			s.unasked[i] = peer.Name + " is not connected"
		case !peer.Serves:
			s.unasked[i] = peer.Name + " runs an older resonate, which does not share its history: upgrade it, or run the command there"
		default:
			asking.Go(func() {
				var err error
				if s.clients[i], err = dial(ctx, peer); err == nil {
					lists[i], err = s.clients[i].list(p)
				}
				if err != nil {
					s.unasked[i] = fmt.Sprintf("%s has not listed its history: %v", peer.Name, err)
				} else if peer.Behind {
					s.unasked[i] = peer.Name + " has not received all changes made here yet"
				}
			})
		}
	}
	local, err := r.local(p, past)
	asking.Wait()
	// A peer must not write to what is ignored or private here.
	remote := slices.DeleteFunc(slices.Concat(lists...), func(v version) bool {
		return r.Folder.Rules.Ignored(v.Path, v.kind == merkle.Dir)
	})
	s.versions = append(local, remote...)
	s.unasked = slices.DeleteFunc(s.unasked, func(why string) bool { return why == "" })
	return s, err
}

func (s *survey) close() {
	for _, c := range s.clients {
		if c != nil {
			c.close()
		}
	}
}

// ReadVersion implements control.VersionReader.
func (r *Restorer) ReadVersion(ctx context.Context, want control.Version, w io.Writer) error {
	if err := catalog.CheckPath(want.Path); err != nil {
		return err
	}
	settled, err := r.Host.Settle(ctx, want.Path, 0)
	if err != nil {
		return err
	}
	keepers := slices.DeleteFunc(settled.Peers, func(p Peer) bool { return p.Name != want.Peer })
	s, err := r.survey(ctx, want.Path, keepers, nil)
	defer s.close()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(s.versions, func(v version) bool {
		return v.Path == want.Path && v.Peer == want.Peer && v.Time.Equal(want.Time) && v.kind == merkle.File
	})
	if i < 0 {
		cause := cmp.Or(append(s.unasked, "this version is no longer kept")...)
		return fmt.Errorf("read %s: %s: %w", want.Path, cause, control.ErrNotFound)
	}
	v := s.versions[i]
	switch {
	case v.Size > control.MaxVersionRead:
		return fmt.Errorf("%s is larger than %d MiB: restore it to see it: %w",
			v.Path, control.MaxVersionRead>>20, control.ErrBadArgument)
	case v.from != nil:
		_, err = v.from.get(v, w)
		return err
	}
	return r.copyLocal(ctx, v, w)
}

// copyLocal writes a version of this node to w. It goes through a temporary file, because the version may be stored as
// a difference.
func (r *Restorer) copyLocal(ctx context.Context, v version, w io.Writer) error {
	temp := r.Folder.TempName()
	if err := r.Folder.CopyKept(ctx, v.Kept, temp); err != nil {
		return err
	}
	defer func() { _ = r.Folder.Root.Remove("restore.remove", temp) }() // else the next start does
	f, err := r.Folder.Root.OpenFile(temp)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}
