package intent

import (
	"testing"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

func entry(kind merkle.Kind) *merkle.Entry {
	node := merkle.NodeID{1}
	e := &merkle.Entry{Kind: kind}
	e.Version = merkle.Version{Author: node, Stamp: 1, Vector: merkle.Vector{{Node: node, Stamp: 1}}}
	switch kind {
	case merkle.File:
		e.Size, e.Content = 1, merkle.Hash{1}
	case merkle.Symlink:
		e.Target = "target"
	}
	return e
}

func TestEachConstructorKeepsItsKindInTheLog(t *testing.T) {
	file, link, dir, gone := entry(merkle.File), entry(merkle.Symlink), entry(merkle.Dir), entry(merkle.Tombstone)
	onDisk, dirOnDisk := index.Disk{Kind: merkle.File, Inode: 7}, index.Disk{Kind: merkle.Dir, Inode: 8}
	to := func(e *merkle.Entry) Change { return Change{Path: "p", Entry: e, DirMTime: 5, CopyPath: "p.conflict"} }
	rows := []struct {
		intent index.Intent
		want   Kind
	}{
		{Put(to(file), "temp", onDisk), KindPut},
		{Put(to(link), "temp", onDisk), KindPut},
		{Metadata(to(file), onDisk), KindMetadata},
		{Dir(to(dir)), KindDir},
		{Delete(to(gone), "away"), KindDelete},
		{Delete(to(gone), ""), KindDelete},
		{ClearFile(to(dir), "away"), KindClearFile},
		{ClearDir(to(file)), KindClearDir},
		{BatchPart(to(file), "temp", onDisk), KindBatchPart},
		{BatchPart(to(gone), "", index.Disk{}), KindBatchPart},
		{Void("p", 9), KindVoid},
		{ImpliedDir("p"), KindImpliedDir},
		{Writable("p", dir, dirOnDisk), KindWritable},
		{SetAside("p", "kept", file, onDisk), KindSetAside},
		{SetAside("p", "kept", dir, onDisk), KindSetAside},
		{SetAside("p", "kept", gone, dirOnDisk), KindSetAside},
		{SetAside("p", "kept", nil, dirOnDisk), KindSetAside},
		{Evict("p", &index.Record{Entry: file}, onDisk, "away"), KindEvict},
		{Move("q", "p", dir, dirOnDisk, ""), KindMove},
		{Move("P", "p", file, onDisk, "via"), KindMove},
		{RemoveTree("p", gone, dirOnDisk, "away"), KindRemoveTree},
		{AnnouncedMove("q", "p", file, onDisk), KindAnnouncedMove},
		{index.Intent{Path: "p", Entry: gone, Disk: dirOnDisk, Published: true}, KindAnnouncedRemoval},
		{WithNext(Record(index.Change{Path: "p"})), KindRecord},
		{Record(index.Change{Path: "p", Record: &index.Record{Entry: file, Disk: onDisk}}), KindRecord},
		{Seen(&index.Meta{}), KindSeen},
	}
	state := t.TempDir()
	log, _, err := index.OpenIntents(state)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	for _, row := range rows {
		if err := log.Append(row.intent); err != nil {
			t.Fatalf("%v: %v", row.want, err)
		}
	}
	read, err := index.ReadIntents(state)
	if err != nil || len(read) != len(rows) {
		t.Fatalf("read %d intents, %v; want %d", len(read), err, len(rows))
	}
	for n, row := range rows {
		if got, logged := KindOf(row.intent), KindOf(read[n]); got != row.want || logged != row.want {
			t.Errorf("row %d is %v, and %v in the log; want %v", n, got, logged, row.want)
		}
	}
	if got := KindOf(Bundle("p", new(index.Bundle), "")); got != KindBundle {
		t.Errorf("a bundle is %v", got)
	}
}
