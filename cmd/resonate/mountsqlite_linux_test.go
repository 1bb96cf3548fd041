package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var (
	sqliteFaults     = flag.Int("sqlite-faults", 25, "TestSQLiteUnderFaults has this `number` of faults in each of its clusters")
	sqliteSleeps     = flag.Bool("sqlite-sleeps", false, "all its faults are sleeps that are longer than a session")
	slowSQLiteFaults = flag.Int("slow-sqlite-faults", 3, "TestSQLiteUnderFaultsOnASlowLine has this `number` in each")
)

// sqliteSession is the shortest session, so that a freeze or a cut loses a lock soon.
const sqliteSession = 5 * time.Second

// TestSQLiteUnderFaults has all nodes commit to one database, with transactions larger than SQLite's cache, while one
// node after the other is killed, frozen or cut off. Each commit that was acknowledged has to be on every node.
func TestSQLiteUnderFaults(t *testing.T) {
	level.Soak(t)
	runSharedDatabases(t, 12, *sqliteFaults, false)
}

// TestSQLiteUnderFaultsOnASlowLine is the same on a slow line, with a database of several MB and some transactions that
// change half of it, while a program has locked an unrelated file.
func TestSQLiteUnderFaultsOnASlowLine(t *testing.T) {
	level.Soak(t)
	runSharedDatabases(t, 4, *slowSQLiteFaults, true)
}

func runSharedDatabases(t *testing.T, clusters, faults int, slow bool) {
	for i := range clusters {
		nodes, mode := 2+i%2, []string{"delete", "wal"}[i/2%2]
		t.Run(fmt.Sprintf("%d nodes, %s, %d", nodes, mode, i/4), func(t *testing.T) {
			needsMachines(t)
			t.Parallel()
			s := newSharedDatabase(t, nodes, mode, slow)
			random := rand.New(rand.NewPCG(level.Seed(t), uint64(i)))
			for range faults {
				s.awaitCommits()
				time.Sleep(time.Duration(random.Int64N(int64(300 * time.Millisecond))))
				if struck := s.fault(random); slow {
					s.unrelated.restore(struck)
				}
			}
			s.check()
		})
	}
}

// A sharedDatabase is nodes on machines of their own, each with a program that commits again and again.
type sharedDatabase struct {
	*cluster
	net     *network
	mode    string
	stop    context.CancelFunc
	writers sync.WaitGroup

	unrelated *unrelatedLock // only on a slow line

	mu           sync.Mutex
	acknowledged []string
	failed       map[string]int // by message
}

func newSharedDatabase(t *testing.T, nodes int, mode string, slow bool) *sharedDatabase {
	needsPrograms(t, "sqlite3")
	s := &sharedDatabase{mode: mode, failed: make(map[string]int)}
	s.cluster, s.net = newMachines(t, nodes)
	s.expectIncidents("") // any: the faults outlast the lease
	if slow {
		s.net.spread([][]int{{0}, {1}, {2}}[:nodes], slowLine)
	}
	for _, d := range s.daemons {
		d.args = append(d.args, "-mount", "auto", "-session", sqliteSession.String())
		d.sharesMounts = true
		d.startMounted()
	}
	s.until(2*time.Minute, func() error { return grantsLocks(t.Context(), s.daemons, true) })
	s.daemons[0].mustPrint(mode, "sqlite3 x.db 'pragma journal_mode="+mode+"; create table t (id, data); create table last (id, data); "+
		"insert into last select 0, randomblob(1000) from generate_series(1, 100)'")
	if slow {
		s.daemons[0].mustPrint("", "sqlite3 x.db 'create table bulk (data); insert into bulk select randomblob(4000) from generate_series(1, 1000)'")
		s.unrelated = lockUnrelated(s.cluster, 0)
	}
	s.mustAgree()
	var ctx context.Context
	ctx, s.stop = context.WithCancel(t.Context())
	t.Cleanup(s.writers.Wait)
	for _, d := range s.daemons {
		s.writers.Go(func() { s.write(ctx, d) })
	}
	return s
}

func (s *sharedDatabase) write(ctx context.Context, d *daemon) {
	for n := 0; ctx.Err() == nil; n++ {
		id := fmt.Sprint(d.name, "-", n)
		timeout, cache, more, rest := ".timeout 2000", 10, "", 100*time.Millisecond
		if s.unrelated != nil { // SQLite polls for its lock, so the other nodes need a longer gap on a slow line
			timeout, rest = ".timeout 20000", time.Second
			if n%8 == 1 { // it syncs the journal twice each time that the cache is full
				cache, more = 200, "update bulk set data=randomblob(4000) where rowid <= 500; "
			}
		}
		stay := "select 0"
		if n%8 == 4 { // a connection in WAL mode keeps its locks, and then writes the checkpoint
			stay = ".system sleep 0.5"
		}
		out, _ := exec.Command("sqlite3", "-bail", "-cmd", timeout, "file:"+d.mount()+"/x.db?mode=rw", fmt.Sprintf(
			"pragma cache_size=%d; begin immediate; update last set id='%s', data=randomblob(1000); %s"+
				"insert into t select '%[2]s', randomblob(100) from generate_series(1, 3); commit; select 'committed'",
			cache, id, more), stay).CombinedOutput()
		s.mu.Lock()
		if strings.Contains(string(out), "committed") {
			s.acknowledged = append(s.acknowledged, id)
		} else {
			s.failed[strings.TrimSpace(string(out[bytes.LastIndexByte(out, ':')+1:]))]++
		}
		s.mu.Unlock()
		time.Sleep(rand.N(rest))
	}
}

// awaitCommits waits until each node has committed once more.
func (s *sharedDatabase) awaitCommits() {
	s.mu.Lock()
	from := len(s.acknowledged)
	s.mu.Unlock()
	s.until(2*time.Minute, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, d := range s.daemons {
			if !slices.ContainsFunc(s.acknowledged[from:], func(id string) bool { return strings.HasPrefix(id, d.name+"-") }) {
				return fmt.Errorf("%s does not commit; failed: %v", d.name, s.failed)
			}
		}
		return nil
	})
}

// fault takes a node away, for up to twice as long as its locks last, and returns it.
func (s *sharedDatabase) fault(random *rand.Rand) *daemon {
	i, length := random.IntN(len(s.daemons)), time.Duration(random.Int64N(int64(2*sqliteSession)))
	d, kind := s.daemons[i], []string{"kill", "freeze", "cut", "sleep"}[random.IntN(4)]
	if *sqliteSleeps || kind == "sleep" {
		kind, length = "freeze", sqliteSession*5/4+length*3/8
	}
	s.t.Logf("%s: %s %s for %v", time.Now().Format("15:04:05.000"), kind, d.name, length.Round(time.Millisecond))
	switch kind {
	case "kill":
		d.kill()
		time.Sleep(length)
		d.startMounted()
	case "freeze":
		d.freeze()
		time.Sleep(length)
		d.signal(syscall.SIGCONT)
	default:
		for other := range s.daemons {
			if other != i {
				defer s.net.cut(i, other)()
				defer s.net.cut(other, i)()
			}
		}
		time.Sleep(length)
	}
	return d
}

func (s *sharedDatabase) check() {
	s.awaitCommits()
	s.stop()
	s.writers.Wait()
	s.mustAgree()
	for _, d := range s.daemons {
		const sqlite = "sqlite3 -bail -cmd '.timeout 60000' x.db "
		d.mustPrint("ok\n1", sqlite+"'pragma integrity_check; select count(distinct id) from last'")
		out, err := d.inMount(sqlite + "'select id from t group by id having count(*) = 3'")
		have := strings.Fields(out)
		missing := slices.DeleteFunc(slices.Clone(s.acknowledged), func(id string) bool { return slices.Contains(have, id) })
		if err != nil || len(missing) > 0 {
			safety.Errorf(s.t, "%s lacks these commits: %v %v", d.name, missing, err)
		}
	}
	copies, _ := s.daemons[0].inMount("ls | grep -c conflict || true")
	s.t.Logf("%d commits, %s conflict copies; failed: %v", len(s.acknowledged), copies, s.failed)
}
