// Package intent says what the records in the log of intents mean.
//
// The log stores no kind: it follows from which fields of an index.Intent are set. This package is the only place that
// knows how. Writers use the constructor of a kind, and readers ask KindOf. The logs of all releases are read alike.
package intent

import (
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A Kind is the meaning of an intent. The constructor of the same name describes it.
type Kind uint8

// The kinds of intents.
const (
	KindUnknown Kind = iota // a later version of resonate wrote it

	// A step that gives one path a new version.
	KindPut
	KindMetadata
	KindDir
	KindDelete
	KindClearFile
	KindClearDir

	// Other changes of the folder.
	KindImpliedDir
	KindWritable
	KindSetAside
	KindEvict
	KindMove
	KindRemoveTree
	KindBatchPart
	KindVoid

	// State that a message is about to reveal, ahead of the index.
	KindRecord
	KindSeen
	KindAnnouncedMove
	KindAnnouncedRemoval // only earlier releases log it
	KindPublished        // a local change of one path, as releases up to 0.1 logged it; it has no constructor

	KindBundle // readers of the log get a Put or a Record for each of its files instead
)

// IsMove reports whether an intent of this kind renames From to Path.
func (k Kind) IsMove() bool { return k == KindMove || k == KindAnnouncedMove }

// HasRecord reports whether an intent of this kind has, in Known, the record that the index is to get.
func (k Kind) HasRecord() bool { return k == KindRecord || k == KindEvict }

// KindOf returns the kind of an intent.
func KindOf(i index.Intent) Kind {
	switch {
	case i.Meta != nil:
		return KindSeen
	case i.Bundle != nil:
		return KindBundle
	case i.Known != nil && i.Disk.Kind != 0:
		return KindEvict
	case i.Known != nil:
		return KindRecord
	case i.Batch && i.Entry == nil:
		return KindVoid
	case i.Batch:
		return KindBatchPart
	case i.Kept != "" && i.Temp == "" && i.Disk.Inode != 0:
		return KindSetAside
	case i.Entry == nil && i.Disk.Kind == merkle.Dir:
		return KindImpliedDir
	case i.Entry == nil:
		return KindUnknown
	case i.Published:
		return kindOfAnnounced(i)
	case i.From != "":
		return KindMove
	}
	return kindOfStep(i)
}

// kindOfAnnounced is KindOf for a local change.
func kindOfAnnounced(i index.Intent) Kind {
	switch {
	case i.From != "":
		return KindAnnouncedMove
	case i.Entry.Kind == merkle.Tombstone && i.Disk.Kind == merkle.Dir:
		return KindAnnouncedRemoval
	}
	return KindPublished
}

// kindOfStep is KindOf for what is about to happen at one path.
func kindOfStep(i index.Intent) Kind {
	switch i.Entry.Kind {
	case merkle.Tombstone:
		if i.Disk.Kind == merkle.Dir {
			return KindRemoveTree
		}
		return KindDelete
	case merkle.Dir:
		switch {
		case i.Disk.Inode != 0:
			return KindWritable
		case i.Temp != "":
			return KindClearFile
		}
		return KindDir
	case merkle.File, merkle.Symlink:
		switch {
		case i.Temp != "":
			return KindPut
		case i.Disk.Kind == 0:
			return KindClearDir
		}
		return KindMetadata
	}
	return KindUnknown
}

// UploadSuffix ends the name of a script's temporary file, before folder.Partial. It shows that an intent is about a
// script's content.
const UploadSuffix = ".put"
