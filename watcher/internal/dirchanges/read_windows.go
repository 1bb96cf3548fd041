package dirchanges

import (
	"encoding/binary"
	"errors"
	"os"
	"path"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
)

// The sizes of the buffer in which Windows collects changes between two reads. When it is full, all of them are lost.
const (
	treeBuffer    = 512 << 10
	networkBuffer = 64 << 10 // the most that a network drive allows
	dirBuffer     = 4 << 10
)

// changes are the kinds that a watch asks for. Without the time of the last write, an edit of equal size is missed.
const changes = windows.FILE_NOTIFY_CHANGE_FILE_NAME | windows.FILE_NOTIFY_CHANGE_DIR_NAME | windows.FILE_NOTIFY_CHANGE_SIZE |
	windows.FILE_NOTIFY_CHANGE_ATTRIBUTES | windows.FILE_NOTIFY_CHANGE_LAST_WRITE

// A watch is an open directory with a read in progress. Windows writes to it until the port has reported that read.
type watch struct {
	overlapped windows.Overlapped
	buffer     []byte
	handle     windows.Handle
	dir        string
	tree       bool
	closed     bool
}

// OpenDir opens a directory for listing, and lets other programs rename and remove it meanwhile.
func OpenDir(name string, flags uint32) (windows.Handle, error) {
	wide, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return 0, &os.PathError{Op: "open", Path: name, Err: err}
	}
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	const access = windows.FILE_LIST_DIRECTORY | windows.FILE_READ_ATTRIBUTES
	h, err := windows.CreateFile(wide, access, share, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS|flags, 0)
	if err != nil {
		return 0, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return h, nil
}

// open starts to watch a directory, or the tree below it.
func (w *Watcher) open(dir string, tree bool) error {
	h, err := OpenDir(w.abs(dir), windows.FILE_FLAG_OVERLAPPED)
	if err != nil {
		return err
	}
	d := &watch{handle: h, dir: dir, tree: tree, buffer: make([]byte, dirBuffer)}
	if tree {
		d.buffer = make([]byte, treeBuffer)
	}
	if _, err = windows.CreateIoCompletionPort(h, w.port, 0, 0); err == nil {
		err = w.read(d)
	}
	if err != nil {
		windows.CloseHandle(h)
		return &os.PathError{Op: "watch", Path: w.abs(dir), Err: err}
	}
	w.watches[dir] = d
	return nil
}

// read starts the next read of a watch.
func (w *Watcher) read(d *watch) error {
	err := windows.ReadDirectoryChanges(d.handle, &d.buffer[0], uint32(len(d.buffer)), d.tree, changes, nil, &d.overlapped, 0)
	if errors.Is(err, windows.ERROR_INVALID_PARAMETER) && len(d.buffer) > networkBuffer {
		d.buffer = make([]byte, networkBuffer)
		return w.read(d)
	}
	if err == nil {
		w.reading[&d.overlapped] = d
	}
	return err
}

// shut ends the watch of a directory, if it has one.
func (w *Watcher) shut(dir string) {
	if d := w.watches[dir]; d != nil {
		delete(w.watches, dir)
		d.closed = true
		_ = windows.CancelIoEx(d.handle, nil) // it fails if the read has ended already
		windows.CloseHandle(d.handle)
	}
}

// completed handles the end of a read, and starts the next one.
func (w *Watcher) completed(d *watch, size uint32, err error) {
	if d.closed {
		return
	}
	switch {
	case errors.Is(err, windows.ERROR_INVALID_PARAMETER) && len(d.buffer) > networkBuffer:
		d.buffer, err = make([]byte, networkBuffer), nil
	case errors.Is(err, windows.ERROR_NOTIFY_ENUM_DIR), err == nil && size == 0:
		w.lost()
		err = nil
	case err == nil:
		parse(d.buffer[:size], func(action uint32, name string) { w.changed(action, path.Join(d.dir, name)) })
	}
	if err == nil {
		err = w.read(d)
	}
	if err == nil {
		return
	}
	w.shut(d.dir)
	if d.dir == "." { // the removal of any other directory raises an event in its parent
		w.failure = &os.PathError{Op: "watch", Path: w.root, Err: err}
		w.lost()
	}
}

// parse calls found for each FILE_NOTIFY_INFORMATION in a buffer.
func parse(b []byte, found func(action uint32, name string)) {
	const header = 12
	for len(b) >= header {
		next, action, size := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:]), binary.LittleEndian.Uint32(b[8:])
		name := make([]uint16, min(int(size), len(b)-header)/2)
		for i := range name {
			name[i] = binary.LittleEndian.Uint16(b[header+2*i:])
		}
		found(action, strings.ReplaceAll(syscall.UTF16ToString(name), `\`, "/"))
		if next == 0 || int(next) > len(b) {
			return
		}
		b = b[next:]
	}
}
