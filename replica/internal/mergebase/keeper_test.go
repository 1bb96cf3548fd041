package mergebase

import (
	"errors"
	"testing"
	"time"

	"resonate/bases"
	"resonate/replica/internal/fixture"
)

// A fakeHost has members, and nothing to do.
type fakeHost struct{ Host }

func (fakeHost) HasMembers() bool       { return true }
func (fakeHost) Scanned() bool          { return true }
func (fakeHost) Serving(time.Time) bool { return false }
func (fakeHost) Changed(string) bool    { return false }

func TestTextsOfTheFolderAreKept(t *testing.T) {
	f := fixture.New(t)
	text, binary := f.Sync("text", "first\n"), f.Sync("binary", "first\x00")
	k := New(true, f.Folder, f.Catalog, f.Loop, fakeHost{}, f.Log)
	defer k.Close()
	f.EachTurn(k.Tend)
	f.Until(func() bool { return k.Done() && k.IsBinary(binary.Content) })
	f.Write("text", "second\n")
	if got, err := k.Text("text", text, nil); string(got) != "first\n" || err != nil {
		t.Errorf("the base of the text is %q, %v, want its first content", got, err)
	}
	if _, err := k.Text("binary", binary, nil); !errors.Is(err, bases.ErrAbsent) {
		t.Errorf("the base of the binary file: got %v, want %v", err, bases.ErrAbsent)
	}
}
