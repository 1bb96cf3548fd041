package recovery

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A script can upload a file through the local API, which is called a put. This file undoes a put that a kill has
// interrupted. recovery.go describes the whole.

var errChanged = errors.New("it was changed here since")

// undoPuts undoes the puts that a kill has interrupted, if neither the script nor a peer can know of them. Another node
// may have accepted a different upload since, and the two would conflict. The old file returns to its path, and the
// uploaded one goes to the history. undoPuts returns the remaining intents.
func (r *run) undoPuts(intents []index.Intent) []index.Intent {
	moved := slices.ContainsFunc(intents, func(i index.Intent) bool { return intent.KindOf(i).IsMove() })
	if r.Unclean || moved || !r.Folder.Marker.Folder.Shared {
		return intents
	}
	var left []index.Intent
	for n, i := range intents {
		if r.isUnannouncedPut(i, intents[:n], intents[n+1:]) {
			err := r.undoPut(i)
			if err == nil {
				r.Log.Info("undid an upload that no peer had received before this node was killed", "path", i.Path, "by", "a script")
				continue
			}
			r.Log.Debug("a script's upload is kept", "path", i.Path, "cause", err)
		}
		left = append(left, i)
	}
	return left
}

// isUnannouncedPut reports whether i is a script's upload of a single file, over a file or nothing, and the last intent
// of its path. The node would have logged a later intent before it announced the upload or answered the script.
func (r *run) isUnannouncedPut(i index.Intent, before, after []index.Intent) bool {
	uploaded := strings.HasPrefix(i.Temp, folder.TmpDir+"/") && strings.HasSuffix(strings.TrimSuffix(i.Temp, folder.Partial), intent.UploadSuffix)
	if !uploaded || intent.KindOf(i) != intent.KindPut || folder.Allowed(i.Path) != nil {
		return false
	}
	mine, together := r.tree.Get(i.Path), false
	for _, other := range before {
		switch kind := intent.KindOf(other); {
		case kind == intent.KindBatchPart:
			together = together || other.Entry.Version.Stamp == i.Entry.Version.Stamp
		case other.Path != i.Path:
		case kind.HasRecord():
			mine = other.Known.Entry
		case other.Entry != nil:
			mine = other.Entry
		}
	}
	later := slices.ContainsFunc(after, func(other index.Intent) bool { return other.Path == i.Path })
	if together || later || mine != nil && i.Entry.Version.Vector.Compare(mine.Version.Vector) != merkle.After {
		return false
	}
	if !mine.Live() {
		return i.Old.IsZero()
	}
	return mine.Kind == merkle.File && mine.Content == i.Old
}

// undoPut undoes the swap of an intent, if it has happened and no program has written to the file since.
func (r *run) undoPut(i index.Intent) error {
	info, err := r.root.Lstat(i.Path)
	if err != nil {
		return err
	}
	if !r.isIncoming(i, i.Path, info) {
		return errChanged
	}
	if i.Old.IsZero() {
		return r.place.ToHistory(i.Path)
	}
	displaced := i.Temp
	if _, err := r.root.Lstat(displaced); folder.Absent(err) {
		if displaced, err = r.lastKept(i.Path); err != nil {
			return err
		}
	}
	if hash, _, err := r.Folder.ContentOf(displaced, nil); err != nil || hash != i.Old {
		return cmp.Or(err, errChanged)
	}
	if err := r.place.Swap("recover.back", displaced, i.Path); err != nil || displaced != i.Temp {
		return err
	}
	r.Temps.ArchiveOrRetry(i.Temp, i.Path)
	return nil
}

// lastKept finds the file in the history that was last displaced from path.
func (r *run) lastKept(path string) (string, error) {
	var last control.HistoryVersion
	err := r.History.Kept(path, func(k control.HistoryVersion) error {
		if k.Path == path && k.Time.After(last.Time) {
			last = k
		}
		return nil
	})
	return last.File, err
}
