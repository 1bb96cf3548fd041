package device

import (
	"errors"
	"log/slog"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

const (
	shortLine  = "%q %x %t\n" // all lines of a file that 0.8 has written
	spareLines = 4096         // by which the file may outgrow twice its last compacted length
)

// pathRecord is what a device has to do with a path.
type pathRecord struct {
	content merkle.Hash // that it has last read completely, or written
	cut     bool        // an upload has begun, and has not succeeded
	wrote   bool        // the content is its own upload
	freed   freeing
	// newMode is the mode that its upload has got as a new file, which says nothing about a file that it replaces.
	// It is not stored, so after a restart that file is as private as the upload.
	newMode uint32
}

// afterFreeing returns the record of a path that has lost its file.
func (k pathRecord) afterFreeing(f freeing) pathRecord {
	if k.newMode != f.mode {
		k.newMode = 0
	}
	return pathRecord{content: k.content, freed: f, newMode: k.newMode}
}

// isFreedSince reports whether the device has freed the path since a time. An interrupted upload extends that.
func (k pathRecord) isFreedSince(since int64) bool {
	return k.freed.at >= since || k.freed.at != 0 && k.cut
}

// versions has the knowledge of one device, and stores it in a file in which a later line overrides an earlier one. A
// line that is lost causes a needless conflict copy at worst, so only markCut waits for the disk.
type versions struct {
	root    *safefs.Root
	log     *slog.Logger
	dir     string // the device's; "": nothing is stored
	known   map[string]pathRecord
	horizon func() int64 // see device.horizon
	spare   int          // how many lines may be appended before the file is rewritten
}

func (v *versions) load(dir string) error {
	v.dir = dir
	var path string
	var hash []byte
	var k pathRecord
	found := func() {
		if len(hash) == len(k.content) {
			k.content = merkle.Hash(hash)
			v.known[path] = k
		}
	}
	f := &k.freed
	text, err := statefile.DeviceVersions.Read(dir)
	short, long := statefile.File{Format: shortLine}, statefile.DeviceVersions
	return errors.Join(err,
		short.ScanText(text, found, &path, &hash, &k.cut),
		long.ScanText(text, found, &path, &hash, &k.cut, &k.wrote, &f.at, &f.mode, &f.mtime, &f.isDir, &f.to, &f.removed),
	)
}

func (k pathRecord) appendLine(text []byte, path string) []byte {
	f := k.freed
	return statefile.DeviceVersions.AppendLine(text, path, k.content[:], k.cut, k.wrote,
		f.at, f.mode, f.mtime, f.isDir, f.to, f.removed)
}

func (v *versions) set(path string, k pathRecord) {
	if err := v.store(path, k, false); folder.IgnoreMissing(err) != nil { // a removed device has no directory
		v.log.Warn("cannot store which version a device has: its next upload may leave a needless conflict copy", "path", path, "cause", err)
	}
}

func (v *versions) update(path string, change func(*pathRecord)) {
	k := v.known[path]
	change(&k)
	v.set(path, k)
}

func (v *versions) setCut(path string, cut bool) { v.set(path, v.withCut(path, cut)) }

// markCut is setCut that outlasts a power cut, if there is a file to whose start an app might join the upload's end.
func (v *versions) markCut(path string) error {
	_, err := v.root.Lstat(path)
	return v.store(path, v.withCut(path, true), err == nil)
}

func (v *versions) withCut(path string, cut bool) pathRecord {
	k := v.known[path]
	if !k.isFreedSince(v.horizon()) {
		k.freed = freeing{}
	}
	k.cut = cut
	return k
}

// below returns the knowledge of a file, or of a directory and all in it. Call it before a rename, after which a
// rewrite may forget the old names.
func (v *versions) below(top string, isDir bool) map[string]pathRecord {
	all := map[string]pathRecord{top: v.known[top]}
	if below := folder.Below(top); isDir {
		for path, k := range v.known {
			if below(path) {
				all[path] = k
			}
		}
	}
	return all
}

// follow lets what below has returned follow a rename.
func (v *versions) follow(moved map[string]pathRecord, from string, f freeing) {
	for path, k := range moved {
		left := pathRecord{}
		if path == from {
			left = k.afterFreeing(f)
			k.freed, k.newMode = freeing{}, 0
		}
		v.set(path, left)
		v.set(f.to+path[len(from):], k)
	}
}

func (v *versions) store(path string, k pathRecord, flush bool) error {
	if v.known[path] == k {
		return nil
	}
	if v.known[path] = k; k == (pathRecord{}) {
		delete(v.known, path)
	}
	if v.dir == "" {
		return nil
	}
	if v.spare--; v.spare < 0 { // also the first time, since a crash may have left half a line
		return v.rewrite(path)
	}
	err := statefile.DeviceVersions.AppendSync(v.dir, k.appendLine(nil, path), flush)
	if err != nil {
		v.spare = 0
	}
	return err
}

// rewrite replaces the file. It forgets the paths that are gone, except for those just changed or freed.
func (v *versions) rewrite(changed string) error {
	var text []byte
	horizon := v.horizon()
	for path, k := range v.known {
		if _, err := v.root.Lstat(path); k == (pathRecord{}) || folder.Absent(err) && path != changed && !k.isFreedSince(horizon) {
			delete(v.known, path)
		} else {
			text = k.appendLine(text, path)
		}
	}
	err := statefile.DeviceVersions.Write(v.dir, text)
	if err == nil {
		v.spare = len(v.known) + spareLines
	}
	return err
}
