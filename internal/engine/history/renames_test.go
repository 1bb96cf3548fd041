package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder/audit"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// replayed returns the renames of an audit with one record a second: "PATH=CONTENT", "PATH=" for a deletion, "FROM>TO"
// for a move, "undone=CONTENT" for a deletion under another node's lock, or "pause".
func replayed(complete bool, records string) *renames {
	now := time.Unix(1e9, 0)
	p := &replayedLog{begins: now, complete: complete}
	for word := range strings.FieldsSeq(records) {
		now = now.Add(time.Second)
		rec := audit.Record{Kind: audit.Published, Time: now, What: merkle.File}
		path, content, isWrite := strings.Cut(word, "=")
		switch rec.Path = path; {
		case word == "pause":
			now = now.Add(time.Hour)
			continue
		case path == "undone":
			rec.Kind = audit.Conflict
		case !isWrite:
			rec.Other, rec.Path, _ = strings.Cut(word, ">")
		case content == "":
			rec.What = merkle.Tombstone
		}
		copy(rec.Content[:], content)
		p.replay(&rec)
	}
	return newRenames(p)
}

func TestPreviousVersionAcrossRenames(t *testing.T) {
	for name, row := range map[string]struct {
		records, path string
		want          []string // the previous version of path, under each of its names
		incomplete    bool
	}{
		"a save by rename":               {records: "f=1 f>f~ f=2 f~=", path: "f", want: []string{"f=1", "f~=1"}},
		"a save that is sent in parts":   {records: "f=1 pause f~=1 f=2 f~=", path: "f", want: []string{"f=1", "f~=1"}},
		"a save over an older backup":    {records: "f=1 f~=0 pause f= f~=1 f=2", path: "f", want: []string{"f=1", "f~=1"}},
		"a save from a temporary file":   {records: "f=1 t=h t=2 f= t>f", path: "f", want: []string{"f=1"}},
		"a file older than the audit":    {records: "f>f~ f=2 f~=", path: "f", want: []string{"f=", "f~="}, incomplete: true},
		"a renamed directory":            {records: "d/f=1 d/f=2 d>e", path: "e/f", want: []string{"d/f=1"}},
		"one that is sent in parts":      {records: "d/f=1 d/f=2 d/g=2 pause e/f=2 e/g=2 d/f= d/g=", path: "e/f", want: []string{"d/f=1"}},
		"a deletion before the rename":   {records: "d/f=1 d/f= d>e e>h", path: "h/f", want: []string{"d/f=1"}},
		"there and back":                 {records: "d/f=1 d>e e/f=2 e/f=3 e>d", path: "d/f", want: []string{"e/f=2"}},
		"a temporary name that recurs":   {records: "t=1 t>a t=2 t>b", path: "b"},
		"a directory that is used again": {records: "d/s/f=1 d>a d/g=2 d>b d/s/f=3 d/s/f=4 d>c", path: "c/s/f", want: []string{"d/s/f=3"}},
		"a deletion that was undone":     {records: "f=1 undone=1 f=2", path: "f", want: []string{"f=1"}},
		"a copy":                         {records: "f=1 f=2 g=2", path: "g"},
		"an equal file that came later":  {records: "f=1 f=2 f= pause g=2", path: "g"},
	} {
		r := replayed(!row.incomplete, row.records)
		var got []string
		if at, ok := r.previous(r.pathHistoryOf(row.path)); ok {
			for _, one := range r.follow(at) {
				content := r.state(one).content
				got = append(got, fmt.Sprintf("%s=%s", one.path, strings.TrimRight(string(content[:]), "\x00")))
			}
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestListsShowNoUnrelatedFile(t *testing.T) {
	copyOf := func(path string) string {
		return reconcile.ConflictPath(path, &merkle.Entry{Version: merkle.Version{Author: merkle.NodeID{1}, Stamp: 1e15}})
	}
	for records, want := range map[string][]string{
		"a.txt=1 b.txt=1 a.txt=2":                   nil,
		"a.txt=1 " + copyOf("b.txt") + "=1 a.txt=2": nil,
		"a.txt=1 " + copyOf("a.txt") + "=1 a.txt=2": {copyOf("a.txt")},
		"a.txt=1 a.txt~=1 a.txt=2":                  {"a.txt~"},
		"a.txt=1 a.bak=1 a.txt=2":                   {"a.bak"},
		"a.txt=1 b.txt=1 a.txt=":                    {"b.txt"},
	} {
		r := replayed(true, records)
		r.byName = true
		var got []string
		for _, at := range r.elsewhere("a.txt") {
			got = append(got, at.path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", records, got, want)
		}
	}
}
