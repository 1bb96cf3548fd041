package device

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/safefs"
)

const (
	versionsFile = "versions" // in Login.State
	versionLine  = "%q %x %t\n"
	spareLines   = 4096 // by which the file may outgrow twice its last compacted length
)

// pathRecord is what a device has to do with a path.
type pathRecord struct {
	content merkle.Hash // that it has last read completely, or written
	cut     bool        // an upload has begun, and has not succeeded
}

// versions has the knowledge of one device, and stores it in a file in which a later line overrides an earlier one. A
// line that is lost causes a needless conflict copy at worst, so only markCut waits for the disk.
type versions struct {
	root  *safefs.Root
	log   *slog.Logger
	file  string // "": nothing is stored
	known map[string]pathRecord
	spare int // how many lines may be appended before the file is rewritten
}

func (v *versions) load(dir string) error {
	v.file = filepath.Join(dir, versionsFile)
	var path string
	var hash []byte
	var k pathRecord
	return folder.ReadPathList(v.file, versionLine, func() {
		if len(hash) == len(k.content) {
			k.content = merkle.Hash(hash)
			v.known[path] = k
		}
	}, &path, &hash, &k.cut)
}

func (v *versions) set(path string, k pathRecord) {
	if err := v.store(path, k, false); folder.IgnoreMissing(err) != nil { // a removed device has no directory
		v.log.Warn("cannot store which version a device has: its next upload may leave a needless conflict copy", "path", path, "cause", err)
	}
}

func (v *versions) setCut(path string, cut bool) { v.set(path, pathRecord{v.known[path].content, cut}) }

// markCut is setCut that outlasts a power cut, if there is a file to whose start an app might join the upload's end.
func (v *versions) markCut(path string) error {
	_, err := v.root.Lstat(path)
	return v.store(path, pathRecord{v.known[path].content, true}, err == nil)
}

// follow prepares to let the knowledge of a file, or of all that is below a directory, follow a rename. Call done after
// that. Meanwhile a rewrite may forget the old names.
func (v *versions) follow(from, to string, isDir bool) (done func()) {
	moving := map[string]pathRecord{from: v.known[from]}
	if below := folder.Below(from); isDir {
		moving = maps.Clone(v.known)
		maps.DeleteFunc(moving, func(path string, _ pathRecord) bool { return !below(path) })
	}
	return func() {
		for path, k := range moving {
			v.set(to+path[len(from):], k)
			v.set(path, pathRecord{})
		}
	}
}

func (v *versions) store(path string, k pathRecord, flush bool) error {
	if v.known[path] == k {
		return nil
	}
	if v.known[path] = k; k == (pathRecord{}) {
		delete(v.known, path)
	}
	if v.file == "" {
		return nil
	}
	if v.spare--; v.spare < 0 { // also the first time, since a crash may have left half a line
		return v.rewrite(path)
	}
	f, err := durable.OpenFile(v.file, os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		if _, err = fmt.Fprintf(f, versionLine, path, k.content[:], k.cut); err == nil && flush {
			err = f.Sync()
		}
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		v.spare = 0
	}
	return err
}

// rewrite replaces the file. It forgets the paths that are gone, except for the one that has just changed.
func (v *versions) rewrite(changed string) error {
	var text []byte
	for path, k := range v.known {
		if _, err := v.root.Lstat(path); k == (pathRecord{}) || folder.Absent(err) && path != changed {
			delete(v.known, path)
		} else {
			text = fmt.Appendf(text, versionLine, path, k.content[:], k.cut)
		}
	}
	err := durable.ReplaceFile(v.file, text)
	if err == nil {
		v.spare = len(v.known) + spareLines
	}
	return err
}
