package storesync

import (
	"testing"

	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/syncproto"
)

// The nodes of the tests of the horizon.
var theStore, theWriter, theOther = merkle.NodeID{1}, merkle.NodeID{2}, merkle.NodeID{3}

// upTo returns the vector of the writer's changes up to a stamp.
func upTo(stamp merkle.Stamp) merkle.Vector { return merkle.Vector{}.With(theWriter, stamp) }

func headWith(seen, horizon merkle.Stamp) *format.Head {
	known := []syncproto.Known{{Node: theWriter, Seen: upTo(seen)}}
	return &format.Head{Name: format.HeadName(theWriter, 1), Known: known, Horizon: upTo(horizon)}
}

func TestWhichHeadsAreCurrent(t *testing.T) {
	const horizon = 5
	for _, tt := range []struct {
		name    string
		head    *format.Head
		byOther merkle.Stamp // what another machine has seen
		want    bool
	}{
		{"it covers the horizon", headWith(horizon, 1), horizon, true},
		{"an old head of the only writer", headWith(3, 1), 1, false},
		{"no machine has what the writer has lost", headWith(3, horizon), 1, true},
		{"another machine has what the writer has lost", headWith(3, horizon), horizon, false},
		{"another machine has a part of it", headWith(3, horizon), 4, false},
	} {
		k := newKnowledge(theStore)
		k.add([]syncproto.Known{
			{Node: theWriter, Seen: upTo(horizon)}, {Node: theStore, Seen: upTo(horizon)}, {Node: theOther, Seen: upTo(tt.byOther)},
		}, upTo(horizon))
		if got := k.isCurrent(tt.head); got != tt.want {
			t.Errorf("%s: isCurrent is %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestHeadIsCurrentIfTheOthersHaveLostTheSameChanges(t *testing.T) {
	const horizon = 5
	for known, want := range map[merkle.Stamp]bool{horizon: true, 1: false} {
		k := newKnowledge(theStore)
		k.add([]syncproto.Known{{Node: theWriter, Seen: upTo(horizon)}, {Node: theOther, Seen: upTo(horizon)}}, upTo(horizon))
		k.addHead(&format.Head{
			Name: format.HeadName(theOther, 1), Known: []syncproto.Known{{Node: theOther, Seen: upTo(3)}}, Horizon: upTo(known),
		})
		if got := k.isCurrent(headWith(3, horizon)); got != want {
			t.Errorf("the other head knows of the changes up to %d: isCurrent is %v, want %v", known, got, want)
		}
	}
}

func TestHorizonNeedsANewHeadOnlyBeyondWhatWasSeen(t *testing.T) {
	for horizon, want := range map[merkle.Stamp]bool{3: false, 4: true} {
		if got := differs(headWith(3, horizon), headWith(3, 1)); got != want {
			t.Errorf("with 3 seen and the horizon at %d, differs is %v, want %v", horizon, got, want)
		}
	}
}
