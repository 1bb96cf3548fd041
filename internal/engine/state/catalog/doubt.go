package catalog

import "resonate/internal/folder/index"

// A Doubt is a reason to read a file again although its stat is as recorded. The index has no field for it. Each is
// stored as a value that makes the comparison fail, and ends when the file is recorded again.
type Doubt uint8

// The doubts about a record.
const (
	Written       Doubt = iota // a program may have written to the file
	Unread                     // this node has changed the file, and not read it since: a write event causes a read
	ReadWhileOpen              // a program that has it mapped may write again without changing its times
	Attributes                 // its owner or extended attributes may have changed
	Damaged                    // the disk may have lost its content, whatever events say
)

// Doubted returns d with a doubt. It is the only writer of these values.
func Doubted(d index.Disk, why Doubt) index.Disk {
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

// Doubt adds a doubt to the record.
func (rec *Record) Doubt(why Doubt) { rec.SetDisk(Doubted(rec.Disk(), why)) }
