package catalog

import "resonate/internal/folder/index"

// A RereadReason is a reason to read a file again although its stat is as recorded. The index has no field for it. Each
// is stored as a value that makes the comparison fail, and ends when the file is recorded again.
type RereadReason uint8

// The reasons to read a file again.
const (
	Written       RereadReason = iota // a program may have written to the file
	Unread                            // this node has changed the file, and not read it since: a write event causes a read
	ReadWhileOpen                     // a program that has it mapped may write again without changing its times
	Attributes                        // its owner or extended attributes may have changed
	Damaged                           // the disk may have lost its content, whatever events say
)

// WithRereadReason returns d with a reason to read it again. It is the only writer of these values.
func WithRereadReason(d index.Disk, why RereadReason) index.Disk {
	switch why {
	case Written:
		d.CTime = -1
	case Unread:
		d.Checked = d.CTime - 1
	case ReadWhileOpen:
		d.Checked = min(d.Checked, d.CTime)
	case Attributes:
		d.ReadAt = min(d.ReadAt, 1) // 0 means that they were never read
	case Damaged:
		d.Inode = 0
	}
	return d
}

// MarkForReread adds such a reason to the record.
func (rec *Record) MarkForReread(why RereadReason) { rec.SetDisk(WithRereadReason(rec.Disk(), why)) }
