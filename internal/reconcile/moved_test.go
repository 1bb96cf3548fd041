package reconcile

import (
	"testing"

	"resonate/merkle"
)

// TestMoved derives the entry of a moved path on two nodes that know the same, and sees it win where it must.
func TestMoved(t *testing.T) {
	old := Publish(nil, attributes(t, "b"), Author{Node: node('A'), Stamp: 2})
	stood := Publish(Publish(nil, attributes(t, "c"), Author{Node: node('O'), Stamp: 5}), nil, Author{Node: node('O'), Stamp: 6})
	by := Author{Node: node('A'), Stamp: 9, Token: merkle.Token{Generation: 1, Index: 3}}
	e := Moved(old, stood, by)
	if again := Moved(old, stood, by); e.Hash() != again.Hash() {
		t.Errorf("derived twice: got %v and %v", e, again)
	}
	if e.ContentHash() != old.ContentHash() {
		t.Errorf("attributes: got %+v, want %+v", e.Attributes, old.Attributes)
	}
	for _, row := range []struct {
		name string
		over *merkle.Entry
	}{{"what was deleted at the new path", stood}, {"what was agreed at the old one", old}} {
		if got := e.Version.Vector.Compare(row.over.Version.Vector); got != merkle.After {
			t.Errorf("version against %s: got %v, want after", row.name, got)
		}
	}
	if got, want := e.Version.Origin(), (merkle.Component{Node: by.Node, Stamp: by.Stamp}); got != want {
		t.Errorf("origin of the content: got %v, want %v", got, want)
	}
	if e.Version.Author != by.Node || e.Version.Stamp != by.Stamp || e.Version.Token != by.Token {
		t.Errorf("author: got %+v, want %+v", e.Version, by)
	}
	if got := Moved(old, nil, by).Version.Vector; !got.Equal(old.Version.Vector.With(by.Node, by.Stamp)) {
		t.Errorf("vector where nothing stood: got %v", got)
	}
}

// A edits the destination, and then the source. B has only the second edit when it renames the source.
func TestMovedOverKeepsAnUnseenEditOfTheDestination(t *testing.T) {
	stood := Publish(nil, attributes(t, "a"), Author{Node: node('A'), Stamp: 2})
	unseen := Publish(stood, attributes(t, "b"), Author{Node: node('A'), Stamp: 3})
	source := Publish(nil, attributes(t, "c"), Author{Node: node('A'), Stamp: 4})
	source = Publish(source, attributes(t, "d"), Author{Node: node('O'), Stamp: 5})
	e := MovedOver(source, stood, Author{Node: node('B'), Stamp: 9})
	if plan := Merge("f", stood, e); plan.Entry != e || plan.Copy != nil {
		t.Errorf("against the replaced version: got %+v, want no conflict", plan)
	}
	if plan := Merge("f", unseen, e); plan.Copy == nil {
		t.Errorf("against the unseen edit: got %+v, want a conflict copy", plan)
	}
	if e.Version.Vector.Of(node('O')) == 0 {
		t.Errorf("the vector %v lacks the author of the content", e.Version.Vector)
	}
}
