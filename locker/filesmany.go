package locker

import (
	"bytes"
	"context"
	"slices"
	"time"

	"resonate/control"
	"resonate/locking"
	"resonate/replica"
)

// PutAll implements control.Files. It makes several changes atomically.
func (f *Files) PutAll(ctx context.Context, wanted []control.FileChange, wait time.Duration, read func()) (versions []control.FileVersion, err error) {
	changes := make([]*replica.ScriptChange, len(wanted))
	var scopes []locking.Scope
	for i, w := range wanted {
		if err := replica.ScriptPath(w.Path); err != nil {
			return nil, err
		}
		changes[i] = &replica.ScriptChange{FilePut: w.FilePut}
		scopes = append(scopes, locking.Scope{Kind: locking.OnePath, Path: w.Path})
		if w.Delete {
			continue
		}
		got, err := f.files.Receive(ctx, bytes.NewReader(w.Content))
		if err != nil {
			return nil, ended(err)
		}
		defer got.Discard()
		changes[i].File, wanted[i].Content = got, nil
	}
	read()
	slices.SortFunc(scopes, locking.Scope.Compare)
	err = f.under(ctx, scopes, wait, func(tokens map[string]locking.Token) (err error) {
		for _, c := range changes {
			c.Token = tokens[c.Path]
		}
		versions, err = f.files.PutTogether(ctx, changes)
		return err
	})
	return versions, err
}
