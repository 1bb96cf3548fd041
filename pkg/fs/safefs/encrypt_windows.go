package safefs

import (
	"cmp"
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"
)

var procEncryptFile = windows.NewLazySystemDLL("advapi32.dll").NewProc("EncryptFileW")

// encryptLike encrypts the new file or directory p with EFS, if model is encrypted. Windows does that when a file is
// created in an encrypted directory, but not when it is renamed. Nothing may have p open.
func (p nameInDir) encryptLike(model nameInDir) error {
	var own, its windowsType
	var times basicInfo
	err := model.with(request{}, func(fd int) (err error) {
		its, _, err = typeOf(fd)
		return err
	})
	if err != nil || its.attributes&windows.FILE_ATTRIBUTE_ENCRYPTED == 0 {
		return err
	}
	path := make([]uint16, windows.MAX_LONG_PATH) // EncryptFile takes no handle
	err = p.with(changeAttributes, func(fd int) (err error) {
		if own, times, err = typeOf(fd); err != nil || own.attributes&windows.FILE_ATTRIBUTE_ENCRYPTED != 0 || own.kind() == Symlink {
			return err
		}
		if _, err := windows.GetFinalPathNameByHandle(windows.Handle(fd), &path[0], uint32(len(path)), 0); err != nil {
			return translate(err)
		}
		return setAttributes(fd, own.attributes&^(attrReadOnly|windows.FILE_ATTRIBUTE_SYSTEM)) // it refuses such files
	})
	if err != nil || path[0] == 0 {
		return err
	}
	err = whileInUse(p.name, func() error {
		if ok, _, err := procEncryptFile.Call(uintptr(unsafe.Pointer(&path[0]))); ok == 0 {
			return translate(err)
		}
		return nil
	})
	err = cmp.Or(err, p.with(changeAttributes, func(fd int) error {
		return cmp.Or(setBasic(fd, basicInfo{written: times.written}), setAttributes(fd, own.attributes))
	}))
	if err != nil {
		return fmt.Errorf("encrypt it with EFS: %w", err)
	}
	return nil
}
