package history

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"resonate/control"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
)

// Calls answers the history calls of the control API.
type Calls struct{ r *Restorer }

var (
	_ control.HistoryAsker  = Calls{}
	_ control.VersionReader = Calls{}
)

// Calls returns the control API of the history.
func (r *Restorer) Calls() Calls { return Calls{r} }

// RestoreVersion implements control.HistoryAsker.
func (c Calls) RestoreVersion(ctx context.Context, p string, at time.Time) (control.Version, error) {
	if err := catalog.CheckPath(p); err != nil {
		return control.Version{}, err
	}
	return c.r.Restore(ctx, p, at)
}

// AllHistory implements control.HistoryAsker.
func (c Calls) AllHistory(ctx context.Context, p string) (control.AllHistory, error) {
	if err := catalog.CheckPath(p); err != nil {
		return control.AllHistory{}, err
	}
	return c.r.All(ctx, p)
}

// ReadVersion implements control.VersionReader.
func (c Calls) ReadVersion(ctx context.Context, want control.Version, w io.Writer) error {
	if err := catalog.CheckPath(want.Path); err != nil {
		return err
	}
	settled, err := c.r.Host.Settle(ctx, want.Path, 0)
	if err != nil {
		return err
	}
	keepers := slices.DeleteFunc(settled.Peers, func(p Peer) bool { return p.Name != want.Peer })
	s, err := c.r.survey(ctx, want.Path, keepers, nil)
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
	return c.r.copyLocal(ctx, v, w)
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
