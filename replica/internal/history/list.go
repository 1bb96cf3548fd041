package history

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/core/state/catalog"
)

// listPatience is how long a list waits for peers to take what was just changed here.
const listPatience = 2 * time.Second

// Local lists the files and links that this node keeps of p and below: by path, the newest first of each.
func (r *Restorer) Local(ctx context.Context, p string) (out []control.Kept, err error) {
	s, err := r.survey(ctx, p, nil, 0, false)
	for _, v := range s.listed() {
		out = append(out, v.Kept)
	}
	return out, err
}

// AllHistory is Local with the versions that the peers keep.
func (r *Restorer) AllHistory(ctx context.Context, p string) (all control.AllHistory, err error) {
	if err := catalog.CheckPath(p); err != nil {
		return all, err
	}
	settled, err := r.Host.Settle(ctx, p, listPatience)
	if err != nil {
		return all, err
	}
	s, err := r.survey(ctx, p, settled.Peers, listPatience, false)
	defer s.close()
	if p == "" && err == nil {
		_ = r.readRenames(s) // without the audit, it is unknown how the versions have ended
	}
	for _, v := range s.listed() {
		v.Ended = s.renames.endOf(v)
		all.Versions = append(all.Versions, v.Version)
	}
	all.Unasked = s.unasked
	return all, err
}

// endOf returns control.Version.Ended. A file that was moved away, as in a save, was not deleted.
func (r *renames) endOf(v version) string {
	switch next, ended := r.next(r.stateOfVersion(v)); {
	case !ended:
		return ""
	case next.live(), next.to != nil:
		return "replaced"
	}
	return "deleted"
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
	s, err := r.survey(ctx, want.Path, keepers, 0, false)
	defer s.close()
	if err != nil {
		return err
	}
	listed := s.listed()
	i := slices.IndexFunc(listed, func(v version) bool {
		return v.Path == want.Path && v.Peer == want.Peer && v.Time.Equal(want.Time) && v.kind == merkle.File
	})
	if i < 0 {
		cause := cmp.Or(append(s.unasked, "this version is no longer kept")...)
		return fmt.Errorf("read %s: %s: %w", want.Path, cause, control.ErrNotFound)
	}
	v := listed[i]
	if v.from != nil {
		_, err = v.from.get(v, w)
		return err
	}
	return r.Folder.ReadKept(ctx, v.Kept, func(merkle.Attributes) error { return nil }, w)
}
