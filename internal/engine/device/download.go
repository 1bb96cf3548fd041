package device

import (
	"io/fs"
	"os"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// maxGaps is how many reads out of order a download keeps track of.
const maxGaps = 256

// A download is a file that a device reads. It belongs to one session, or to an upload.
type download struct {
	d    *device
	path string // "": the file is not in the folder, or the device is known to have it
	file *os.File
	info safefs.Info
	hash merkle.Hash // zero: unknown

	read  int64           // all bytes before this offset were read
	ahead map[int64]int64 // the ends of later reads, by their offsets
}

// openDownload opens what the device sees at a path.
func (d *device) openDownload(path string) (*download, error) {
	if st := d.staged[path]; st != nil {
		return d.openOwn(st.file)
	}
	if d.hides(path) {
		return nil, fs.ErrNotExist
	}
	var l *download
	err := d.onLoop(func() (err error) {
		if _, err = d.find(path); err == nil {
			l, err = d.openOwn(path)
		}
		if err != nil {
			return err
		}
		if err := d.checkDirectory(); err != nil { // it may have been replaced just now
			l.file.Close()
			return err
		}
		l.path, l.hash = path, d.Host.Content(path, l.info)
		return nil
	})
	return l, err
}

// openOwn opens a file without any check. The caller need not hold the mutex.
func (d *device) openOwn(file string) (*download, error) {
	f, err := d.Folder.Root.OpenFile(file)
	if err != nil {
		return nil, err
	}
	info, err := d.Folder.Fstat(f)
	if err != nil {
		f.Close()
		return nil, err
	}
	return &download{d: d, file: f, info: info, ahead: make(map[int64]int64)}, nil
}

// noteRead notes that the device has got some bytes.
func (l *download) noteRead(offset int64, n int) {
	end := offset + int64(n)
	if offset > l.read {
		if len(l.ahead) < maxGaps {
			l.ahead[offset] = max(l.ahead[offset], end)
		}
		return
	}
	l.read = max(l.read, end)
	for from, to := range l.ahead {
		if from <= l.read {
			delete(l.ahead, from)
			l.noteRead(from, int(to-from))
		}
	}
}

func (l *download) isComplete() bool { return l.read >= l.info.Size }

// remember stores, once, that the device knows this version, unless a program has written to it meanwhile. The caller
// must not hold the mutex.
func (l *download) remember() {
	path, err := l.path, error(nil)
	if l.path = ""; path == "" {
		return
	}
	if l.hash.IsZero() {
		l.hash, err = l.d.hash(l.file, l.info.Size)
	}
	if now, _ := l.d.Folder.Fstat(l.file); err != nil || now.Size != l.info.Size || now.MTime != l.info.MTime {
		return
	}
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	l.d.versions.update(path, func(k *pathRecord) { k.content, k.wrote = l.hash, k.wrote && k.content == l.hash })
}
