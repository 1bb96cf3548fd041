//go:build unix

package fence

import (
	"os"
	"slices"
	"testing"
)

func TestSectionsAreLostAfterARestart(t *testing.T) {
	table, _, _ := begin(t)
	table = open(t, table.log.name)
	lost := table.Unresolved()
	if len(lost) != 1 || lost[0].State != Lost || lost[0].Token != token || !slices.Equal(lost[0].Paths, []string{"db", "journal"}) {
		t.Fatalf("after a kill the table has %+v", lost)
	}
	if err := table.Overtake(lost[0].Section, start); err != nil {
		t.Fatal(err)
	}
	table = open(t, table.log.name)
	wantStates(t, table, Overtaken, "db", "journal")
	if err := table.Resolve(table.Of("db").Section, "db", "journal"); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(table.log.name); !os.IsNotExist(err) {
		t.Errorf("the file is left: %v", err)
	}
}
