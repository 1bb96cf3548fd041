package device

import (
	"io/fs"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// rename renames what the device sees at from. The caller has checked that it may replace a file at to. With saving,
// the rename of a file to a temporary name only hides it. rename returns the file that has to be flushed, if any.
func (d *device) rename(from, to string, saving bool) (flush string, err error) {
	info, err := d.stat(from)
	switch {
	case err != nil:
		return "", err
	case info.Kind == safefs.Dir:
		return "", d.renameDir(from, to)
	case d.staged[from] != nil:
		return d.renameStaged(from, to)
	case saving && isTemporary(to):
		return "", d.renameAside(from, to)
	}
	return to, d.renameFile(from, to)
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
	if isTemporary(to) {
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
	u, err := d.newUpload(to, source)
	if err != nil {
		return err
	}
	c, err := u.finish()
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

func (d *device) renameFile(from, to string) error {
	var target safefs.Info
	err := d.change(from, safefs.File, "", func() (err error) {
		if err := d.Host.CheckClosed(from); err != nil { // an open database would part from its log
			return err
		}
		target, err = d.replaceable(to)
		return err
	})
	if err == nil {
		err = d.dropStaged(to)
	}
	if err != nil {
		return err
	}
	renamed := d.versions.follow(from, to, false)
	if action := "renamed from " + from; target.Kind == 0 {
		err = d.change(to, safefs.File, action, func() error { return d.Writer.Rename(from, to) })
	} else if source, failed := d.version(from); failed != nil {
		return failed
	} else {
		err = d.place(&content{from, source.Content}, to, action)
	}
	if err == nil {
		delete(d.hidden, to)
		renamed()
	}
	return err
}

func (d *device) renameDir(from, to string) error {
	if folder.Below(from)(to) {
		return syscall.EINVAL
	}
	if err := d.checkUnlocked(from, true); err != nil {
		return err
	}
	d.settle(from, time.Now())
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
	if err == nil {
		d.versions.follow(from, to, true)()
	}
	return err
}
