package device

import (
	"errors"
	"io/fs"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// rename renames what the device sees at from. The caller has checked that it may replace a file at to. rename returns
// the file that has to be flushed, if any.
func (d *device) rename(from, to string) (flush string, err error) {
	info, err := d.stat(from)
	switch {
	case err != nil:
		return "", err
	case info.Kind == safefs.Dir:
		return "", d.renameDir(from, newFreeing(info, to))
	case d.staged[from] != nil:
		return d.renameStaged(from, to)
	case isTemporaryName(to) && d.isSaving(from):
		return "", d.renameAside(from, to)
	}
	return to, d.renameFile(from, newFreeing(info, to))
}

func (d *device) renameStaged(from, to string) (flush string, err error) {
	st := d.staged[from]
	if st.copyOf == to && d.hides(to) { // the app gives up its save
		delete(d.hidden, to)
		return "", d.dropStaged(from)
	}
	if err := d.mayUpload(to); err != nil {
		return "", err
	}
	delete(d.staged, from)
	if d.stages(to) {
		return d.stage(st.content, to)
	}
	return to, d.placeUpload(st.content, to)
}

// renameAside hides a file, and shows the device a copy of it under another name.
func (d *device) renameAside(from, to string) error {
	if err := d.mayUpload(to); err != nil {
		return err
	}
	source, err := d.openDownload(from)
	if err != nil {
		return err
	}
	defer source.file.Close()
	u := d.newUpload(to, source)
	if err := u.start(); err != nil {
		return err
	}
	c, err := u.finish()
	c.uploaded = false
	if err == nil {
		err = d.dropStaged(to)
	}
	if err == nil {
		err = d.hide(from)
	}
	if err != nil {
		u.discard()
		return err
	}
	d.staged[to] = &staged{content: c, since: time.Now(), copyOf: from}
	return nil
}

func (d *device) renameFile(from string, f freeing) error {
	to := f.to
	var target safefs.Info
	err := d.change(from, safefs.File, "", func() (err error) {
		if err := d.Host.CheckClosed(from); err != nil { // an open database would part from its log
			return err
		}
		target, err = d.replaceable(to)
		return err
	})
	if err == nil {
		err = d.checkDatabase(from, true)
	}
	if err == nil {
		err = d.dropStaged(to)
	}
	if err != nil {
		return err
	}
	moved, action := d.versions.below(from, false), "renamed from "+from
	c := &content{file: from, hash: moved[from].content, uploaded: moved[from].wrote}
	if target.Kind != 0 {
		var source Version
		if source, err = d.version(from); err == nil {
			c.hash = source.Content
			err = d.place(c, to, action)
		}
	} else if err = d.succeed(c, to); err == nil {
		err = d.change(to, safefs.File, action, func() error { return d.Writer.Rename(from, to) })
	}
	if err == nil {
		delete(d.hidden, to)
		d.versions.follow(moved, from, f)
	}
	return err
}

func (d *device) renameDir(from string, f freeing) error {
	to := f.to
	if folder.Below(from)(to) {
		return syscall.EINVAL
	}
	if err := d.checkUnlocked(from, true); err != nil {
		return err
	}
	if err := d.checkDatabasesIn(from); err != nil {
		return err
	}
	d.settle(from, time.Now())
	moved, mode := d.versions.below(from, true), d.dirMode(to, f.mode)
	err := d.change(to, safefs.Dir, "renamed from "+from, func() error {
		switch info, err := d.writable(from, safefs.Dir); {
		case err != nil:
			return err
		case info.Kind != safefs.Dir:
			return fs.ErrNotExist
		case d.Host.Exposes(from, to):
			return errRules
		}
		return d.Writer.Rename(from, to)
	})
	if err != nil {
		return err
	}
	uploaded := false
	for path, k := range moved {
		if path = to + path[len(from):]; k.wrote {
			uploaded, err = true, errors.Join(err, folder.IgnoreMissing(d.succeed(&content{file: path, hash: k.content, uploaded: true}, path)))
		}
	}
	if uploaded && mode != f.mode {
		err = errors.Join(err, d.Folder.Root.Chmod("device.chmod", to, mode))
	}
	d.versions.follow(moved, from, f)
	return err
}
