package history

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder/audit"
	"resonate/internal/folder/historydir"
	"resonate/merkle"
)

// auditShapes are kinds of work that fill an audit. The steps are repeated once a minute, with the round's number for
// "#", and its last three digits for "%". "PATH=" writes, "FROM>TO" moves, "PATH-" deletes, and "DIR/" deletes a tree.
var auditShapes = []struct{ name, steps string }{
	{"new-files", "d/%/#="},
	{"edits", "d/%="},
	{"saves-with-a-backup", "d/f>d/f~ d/f= d/f~-"},
	{"there-and-back", "d/f>d/g d/g>d/f"},
	{"build-and-clean", "d/out/a#= d/out/b#= d/out/c#= d/out/"},
	{"fill-and-move", "d/new/a#= d/new/b#= d/new/c#= d/new>d/#"},
}

// Allocations stand for the paths and states that are visited.
func TestListingGrowsLinearlyWithTheAudit(t *testing.T) {
	for _, shape := range auditShapes {
		allocations := func(records int) float64 {
			r := withLongAudit(t, strings.Fields(shape.steps), records)
			return testing.AllocsPerRun(1, func() {
				if _, err := r.Local(t.Context(), "d"); err != nil {
					t.Fatal(err)
				}
			})
		}
		if few, many := allocations(100), allocations(1000); many > 12*few {
			t.Errorf("%s: %v allocations, and %v with ten times the records", shape.name, few, many)
		}
	}
}

// BenchmarkLongAudit lists the versions in a directory, and restores the file that was deleted there last.
func BenchmarkLongAudit(b *testing.B) {
	for _, shape := range auditShapes {
		for _, records := range []int{10_000, 100_000, 1_000_000} {
			b.Run(fmt.Sprintf("%s/%d", shape.name, records), func(b *testing.B) {
				r := withLongAudit(b, strings.Fields(shape.steps), records)
				b.Run("history", func(b *testing.B) {
					b.ReportAllocs()
					for b.Loop() {
						if all, err := r.AllHistory(b.Context(), "d"); err != nil || len(all.Versions) != 1 {
							b.Fatalf("got %v, %v, want one version", all, err)
						}
					}
				})
				b.Run("restore", func(b *testing.B) {
					b.ReportAllocs()
					for b.Loop() {
						if _, err := r.Restore(b.Context(), "d", time.Time{}); err != nil {
							b.Fatal(err)
						}
					}
				})
			})
		}
	}
}

// withLongAudit returns a restorer whose audit has about so many records, and ends with the deletion of a kept file.
func withLongAudit(b testing.TB, steps []string, records int) *Restorer {
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	log, now := &audit.Log{Dir: b.TempDir()}, time.Unix(1e9, 0)
	log.Add(recordOf("d/f=", now))
	for round := range records / len(steps) {
		now = now.Add(time.Minute)
		for _, step := range steps {
			now = now.Add(time.Millisecond)
			step = strings.ReplaceAll(step, "#", fmt.Sprint(round))
			log.Add(recordOf(strings.ReplaceAll(step, "%", fmt.Sprint(round%1000)), now))
		}
		if log.Waiting() > 1000 {
			must(log.Flush())
		}
	}
	written, deleted := recordOf("d/lost=", now), recordOf("d/lost-", now.Add(time.Hour))
	written.Content = auditHash(nil)
	log.Add(written)
	log.Add(deleted)
	must(errors.Join(log.Flush(), log.Close()))

	fo, h := claim(b)
	kept := filepath.Join(fo.Root.Name(), historydir.KeptPath(deleted.Path, deleted.Time))
	must(errors.Join(os.MkdirAll(filepath.Dir(kept), 0o700), os.WriteFile(kept, nil, 0o600)))
	must(os.Mkdir(filepath.Join(fo.Root.Name(), "d"), 0o700))
	return &Restorer{Folder: fo, History: h, Host: auditHost(log.Dir), Modes: new(Modes), Log: slog.New(slog.DiscardHandler)}
}

func recordOf(step string, at time.Time) audit.Record {
	r := audit.Record{Kind: audit.Published, Time: at, Path: step[:len(step)-1], What: merkle.File}
	switch step[len(step)-1] {
	case '=':
		binary.BigEndian.PutUint64(r.Content[:], uint64(at.UnixMicro()))
	case '-':
		r.What = merkle.Tombstone
	case '/':
		r.What, r.Count = merkle.Tombstone, 1
	default:
		r.Other, r.Path, _ = strings.Cut(step, ">")
	}
	return r
}

// An auditHost is a node without peers, which has its audit in this directory. It leaves its folder unchanged.
type auditHost string

func (h auditHost) SearchAudit() (*audit.Search, error) { return (&audit.Log{Dir: string(h)}).Search() }

func (auditHost) Settle(context.Context, string, time.Duration) (Settled, error) {
	return Settled{}, nil
}
func (auditHost) Put(context.Context, string, string, *merkle.Attributes) error   { return nil }
func (auditHost) PutDatabase(context.Context, Fetched, []Fetched) error           { return nil }
func (auditHost) HasCommits(string, string) bool                                  { return false }
func (auditHost) Mkdir(context.Context, string, uint32, *merkle.Attributes) error { return nil }
