package safefs

// File attributes of Windows.
const (
	attrReadOnly     = 0x1
	attrDirectory    = 0x10
	attrReparsePoint = 0x400
	attrOffline      = 0x1000
	attrRecallOnOpen = 0x40000 // on a file that is no reparse point, this bit means that it has extended attributes
	attrRecallOnRead = 0x400000
)

// Reparse tags of Windows.
const (
	tagNameSurrogate = 0x20000000 // a bit: the file stands for another name
	tagAppAlias      = 0x8000001b
	tagSocket        = 0x80000023
	tagPipe          = 0x80000024 // this and the devices are made by WSL
	tagCharDevice    = 0x80000025
	tagBlockDevice   = 0x80000026
)

// A windowsType is what decides how a file of Windows is treated. The tag counts only for a reparse point.
type windowsType struct{ attributes, tag uint32 }

func (t windowsType) isReparsePoint() bool { return t.attributes&attrReparsePoint != 0 }

// kind counts a reparse point as a link only if it is a name surrogate, as symbolic links and junctions are. Others,
// such as those of OneDrive, deduplication and compression, are ordinary files and directories.
func (t windowsType) kind() Kind {
	if t.isReparsePoint() {
		switch t.tag {
		case tagAppAlias, tagSocket, tagPipe, tagCharDevice, tagBlockDevice:
			return Other
		}
		if t.tag&tagNameSurrogate != 0 {
			return Symlink
		}
	}
	if t.attributes&attrDirectory != 0 {
		return Dir
	}
	return File
}

// cloudOnly reports whether reading a file would download it.
func (t windowsType) cloudOnly() bool {
	recalls := t.attributes&(attrOffline|attrRecallOnRead) != 0 || t.isReparsePoint() && t.attributes&attrRecallOnOpen != 0
	return recalls && t.kind() == File
}

// mode ignores the read-only attribute of a directory, which only marks one that has its own icon.
func (t windowsType) mode() uint32 {
	switch kind := t.kind(); {
	case kind == Dir:
		return 0o755
	case kind == Symlink:
		return 0o777
	case t.attributes&attrReadOnly != 0:
		return 0o444
	}
	return 0o644
}
