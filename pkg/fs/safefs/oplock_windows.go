package safefs

import (
	"unsafe"

	"golang.org/x/sys/windows"

	"resonate/pkg/fs/winfs"
)

// An oplock makes a program wait, rather than fail, if our handles are in the way when it opens a file.
type oplock interface {
	// wait returns when a program needs the file, or after cancel.
	wait()
	cancel()
	// close lets the program continue. Call it after wait has returned, and our other handles are closed.
	close()
}

var reOpenFile = windows.NewLazySystemDLL("kernel32.dll").NewProc("ReOpenFile")

// A handleOplock is an oplock of the level Read-Handle. Its request stays pending until the oplock breaks, so it has
// its own handle, for overlapped I/O. The kernel writes to the fields until then.
type handleOplock struct {
	file    windows.Handle
	pending windows.Overlapped
	request struct { // REQUEST_OPLOCK_INPUT_BUFFER
		version, size uint16
		level, flags  uint32
	}
	reply [6]uint32 // REQUEST_OPLOCK_OUTPUT_BUFFER
}

// takeOplock returns an oplock on an open file, or nil if none is granted, as on a file with byte locks, on some file
// systems and under Wine. Tests replace it.
var takeOplock = func(fd int) oplock {
	const (
		fsctlRequestOplock     = 0x90240
		cacheRead, cacheHandle = 1, 2
		flagRequest            = 1
	)
	h, _, _ := reOpenFile.Call(uintptr(fd), windows.FILE_READ_DATA|windows.SYNCHRONIZE, winfs.ShareAll,
		windows.FILE_FLAG_OVERLAPPED|windows.FILE_FLAG_OPEN_REPARSE_POINT)
	o := &handleOplock{file: windows.Handle(h)}
	if o.file == windows.InvalidHandle {
		return nil
	}
	event, err := windows.CreateEvent(nil, 1, 0, nil)
	if err != nil {
		windows.CloseHandle(o.file)
		return nil
	}
	o.pending.HEvent = event
	o.request.version, o.request.size = 1, uint16(unsafe.Sizeof(o.request))
	o.request.level, o.request.flags = cacheRead|cacheHandle, flagRequest
	err = windows.DeviceIoControl(o.file, fsctlRequestOplock, (*byte)(unsafe.Pointer(&o.request)), uint32(o.request.size),
		(*byte)(unsafe.Pointer(&o.reply)), uint32(unsafe.Sizeof(o.reply)), new(uint32), &o.pending)
	if err != windows.ERROR_IO_PENDING {
		o.close()
		return nil
	}
	return o
}

func (o *handleOplock) wait() { _ = windows.GetOverlappedResult(o.file, &o.pending, new(uint32), true) }

func (o *handleOplock) cancel() { _ = windows.CancelIoEx(o.file, &o.pending) } // it fails if the oplock has broken

func (o *handleOplock) close() {
	windows.CloseHandle(o.file)
	windows.CloseHandle(o.pending.HEvent)
}
