package reconcile

import (
	"testing"

	"resonate/merkle"
)

func TestContinues(t *testing.T) {
	writer, reader := merkle.NodeID{1}, merkle.NodeID{2}
	log := func(author merkle.NodeID, created, stamp merkle.Stamp) *merkle.Entry {
		return &merkle.Entry{Kind: merkle.File, Version: merkle.Version{
			Author: author, Stamp: stamp, Vector: merkle.Vector{}.With(author, stamp), Created: merkle.Creation{Node: author, Stamp: created},
		}}
	}
	// Each database is a change of what the writer had at stamp 5. A checkpoint has that as its origin.
	database := func(author merkle.NodeID, origin merkle.Component) *merkle.Entry {
		return &merkle.Entry{Kind: merkle.File, Version: merkle.Version{
			Author: author, Stamp: 7, Vector: merkle.Vector{}.With(writer, 5).With(author, 7), Content: origin,
		}}
	}
	copied := merkle.Component{Node: writer, Stamp: 5}
	for _, row := range []struct {
		name          string
		log, database *merkle.Entry
		want          bool
	}{
		{"a later commit", log(writer, 3, 9), database(reader, copied), true},
		{"the log of the checkpoint", log(writer, 3, 5), database(reader, copied), false},
		{"a new log", log(writer, 8, 9), database(reader, copied), false},
		{"another node's log", log(reader, 3, 9), database(reader, copied), false},
		{"the writer's own checkpoint", log(writer, 3, 9), database(writer, copied), false},
		{"another node's commit", log(writer, 3, 9), database(reader, merkle.Component{}), false},
		{"no database", log(writer, 3, 9), nil, false},
	} {
		if got := Continues(row.log, row.database); got != row.want {
			t.Errorf("%s: got %t, want %t", row.name, got, row.want)
		}
	}
}
