package history

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/historydir"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// listTimeout is how long a list waits for peers to take what was just changed here.
const listTimeout = 2 * time.Second

// Local lists the files and links that this node keeps of p and below: by path, the newest first of each.
func (r *Restorer) Local(ctx context.Context, p string) (out []control.HistoryVersion, err error) {
	s := r.newSurvey(ctx, p, nil)
	err = r.fill(ctx, s, 0, false)
	for _, v := range s.listed() {
		out = append(out, v.HistoryVersion)
	}
	return out, err
}

// ConflictCopies implements control.Restorer.
func (r *Restorer) ConflictCopies(_ context.Context, file string) (out []control.HistoryVersion, err error) {
	if err := catalog.CheckPath(file); err != nil {
		return nil, err
	}
	dir, _ := merkle.SplitPath(file)
	isCopy := func(path string) bool {
		name, ok := reconcile.ParseCopy(path)
		return ok && name.Of(file)
	}
	err = r.History.KeptNamed(dir, isCopy, func(k control.HistoryVersion) error {
		out = append(out, k)
		return nil
	})
	slices.SortFunc(out, func(a, b control.HistoryVersion) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), b.Time.Compare(a.Time))
	})
	return out, err
}

// AllHistory is Local with the versions that the peers keep.
func (r *Restorer) AllHistory(ctx context.Context, p string) (all control.AllHistory, err error) {
	s, err := r.beginList(ctx, p)
	if err != nil {
		return all, err
	}
	defer s.close()
	return r.allHistory(ctx, s)
}

func (r *Restorer) allHistory(ctx context.Context, s *versionQuery) (all control.AllHistory, err error) {
	err = r.fill(ctx, s, listTimeout, false)
	if s.only[""] && len(s.versions) > 0 {
		if p, err := readPast(r.Host, pathsOf(s.versions, s.only)); err == nil { // else it is unknown how they have ended
			s.renames = &renames{replayedLog: p}
		}
	}
	for _, v := range s.listed() {
		v.Ended = s.renames.endOf(v)
		all.Versions = append(all.Versions, v.Version)
	}
	all.Unasked = s.gaps()
	return all, err
}

// pathsOf returns the paths of those versions that are at or below some paths.
func pathsOf(versions []version, within pathSet) pathSet {
	paths := make(pathSet)
	for _, v := range versions {
		if within.covers(v.Path) {
			paths[v.Path] = true
		}
	}
	return paths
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

// local returns this node's versions at and below some paths, and its directories above them.
func (r *Restorer) local(paths pathSet) (out []version, err error) {
	unnamed := make(map[string]string) // by file in the history: the path, with its name shortened
	walk := func() error {
		out = nil
		r.History.Listed(paths.covers, time.Now())
		return r.History.KeptTrees(paths.roots(), func(k control.HistoryVersion) error {
			if short, kept, is := r.History.Unnamed(k); is {
				unnamed[kept] = short
			}
			if kind := kinds[k.Kind]; kind != 0 {
				out = append(out, version{HistoryVersion: k, kind: kind})
			}
			return nil
		})
	}
	if err = walk(); err != nil || len(unnamed) == 0 {
		return out, err
	}
	dirs := make(pathSet)
	for _, short := range unnamed {
		dir, _ := merkle.SplitPath(short)
		dirs[dir] = true
	}
	past, err := readPast(r.Host, dirs)
	if err != nil {
		return nil, err
	}
	for kept, short := range unnamed {
		r.noteName(kept, short, past)
	}
	err = walk()
	return out, err
}

// noteName saves the full name of a version that an earlier release has shortened, if the audit has it.
func (r *Restorer) noteName(kept, short string, past *replayedLog) {
	dir, base := merkle.SplitPath(short)
	parent, _ := past.find(dir)
	for name := range parent.children {
		if historydir.KeptName(name) != base {
			continue
		}
		if err := r.History.NoteName(kept, name); err != nil {
			r.Log.Warn("cannot write a long name to the history", "path", merkle.Join(dir, name), "cause", err)
		}
	}
}

// ReadVersion implements control.Restorer.
func (r *Restorer) ReadVersion(ctx context.Context, want control.Version, w io.Writer) error {
	if err := catalog.CheckPath(want.Path); err != nil {
		return err
	}
	settled, err := r.Host.Settle(ctx, want.Path, 0)
	if err != nil {
		return err
	}
	keepers := slices.DeleteFunc(settled.Peers, func(p Peer) bool { return p.Name != want.Peer })
	s := r.newSurvey(ctx, want.Path, keepers)
	defer s.close()
	if err := r.fill(ctx, s, 0, false); err != nil {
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
	} else {
		err = r.History.ReadKept(ctx, v.HistoryVersion, func(merkle.Attributes) error { return nil }, w)
	}
	if isGone(err) {
		return fmt.Errorf("read %s: this version is no longer kept: %w", want.Path, control.ErrNotFound)
	}
	return err
}
