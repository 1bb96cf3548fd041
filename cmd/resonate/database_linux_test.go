package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// A dialogue is a program that answers each line with one line.
type dialogue struct {
	t   *testing.T
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

func startDialogue(t *testing.T, cmd *exec.Cmd) *dialogue {
	t.Helper()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p := &dialogue{t, cmd, in, bufio.NewReader(out)}
	t.Cleanup(p.end)
	return p
}

// say sends a line, to which the program must answer "done".
func (p *dialogue) say(line string) {
	p.t.Helper()
	fmt.Fprintln(p.in, line)
	if answer, err := p.out.ReadString('\n'); answer != "done\n" {
		p.t.Fatalf("%s: got %q, %v; want done", line, answer, err)
	}
}

// end closes the program's input, and waits for it to exit.
func (p *dialogue) end() {
	if p.cmd.ProcessState != nil {
		return
	}
	p.in.Close()
	if err := p.cmd.Wait(); err != nil {
		p.t.Errorf("%s: %v", p.cmd, err)
	}
}

const notesDB = "notes.db"

func (d *daemon) createNotes(t *testing.T) {
	t.Helper()
	create := exec.Command("sqlite3", filepath.Join(d.dir, notesDB), "pragma journal_mode=wal; create table t(x)")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("create the database: %v\n%s", err, out)
	}
}

// openNotes starts sqlite3, which keeps the database open, and inserts some rows.
func (d *daemon) openNotes(t *testing.T, rows ...string) *dialogue {
	t.Helper()
	p := startDialogue(t, exec.Command("sqlite3", "-bail", filepath.Join(d.dir, notesDB)))
	p.say("select 'done' from (select count(*) from t);")
	for _, row := range rows {
		p.insert(row)
	}
	return p
}

func (p *dialogue) insert(row string) {
	p.t.Helper()
	p.say("insert into t values('" + row + "'); select 'done';")
}

// notes returns the rows of the database and of each of its conflict copies, such as "a+b". It reads copies of the
// files, because SQLite would change them.
func (d *daemon) notes(t *testing.T) (all []string) {
	t.Helper()
	dir := t.TempDir()
	files, _ := filepath.Glob(filepath.Join(d.dir, "notes*"))
	for _, file := range files {
		if data, err := os.ReadFile(file); err == nil { // else it has just been removed
			if err := os.WriteFile(filepath.Join(dir, filepath.Base(file)), data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	files, _ = filepath.Glob(filepath.Join(dir, "*.db"))
	for _, file := range files {
		out, _ := exec.Command("sqlite3", file, "pragma integrity_check; select group_concat(x, '+') from t").CombinedOutput()
		all = append(all, strings.TrimSpace(strings.TrimPrefix(string(out), "ok\n")))
	}
	slices.Sort(all)
	return all
}

// mustHaveNotes fails the test unless all folders become equal, with exactly these databases.
func (c *cluster) mustHaveNotes(t *testing.T, want ...string) {
	t.Helper()
	c.mustAgree()
	if got := c.daemons[0].notes(t); !slices.Equal(got, want) {
		safety.Errorf(t, "the databases have the rows %q, want %q", got, want)
	}
}

// awaitInUse waits until the status says that a peer's version of a file waits for a program.
func (d *daemon) awaitInUse(path string) {
	d.c.t.Helper()
	if p := d.problem(path); !strings.Contains(p.Cause, "in use") {
		d.c.t.Fatalf("%s reports %+v, want a file in use", d.name, p)
	}
}

// newNotes returns three daemons with an empty database in WAL mode. programs are those of other releases, or "".
func newNotes(t *testing.T) (*cluster, []*daemon) {
	needsPrograms(t, "sqlite3")
	c := newCluster(t)
	for _, name := range []string{"a", "b", "c"} {
		c.add(name, c.daemons...)
	}
	c.daemons[0].createNotes(t)
	for _, d := range c.daemons {
		d.start()
	}
	c.mustAgree()
	return c, c.daemons
}

// TestAnotherUsersOpenDatabase has a daemon that may take no lease on the database, which belongs to root.
func TestAnotherUsersOpenDatabase(t *testing.T) {
	level.E2E(t)
	needRoot(t)
	needsPrograms(t, "sqlite3")
	c := newCluster(t)
	server := c.add("server")
	server.createNotes(t)
	server.startAsNobody(t)
	laptop := c.add("laptop", server)
	laptop.args = []string{"-peer", fmt.Sprint("127.0.0.1:", server.lastPort())}
	laptop.startAsNobody(t)
	c.mustAgree()
	program := server.openNotes(t)
	laptop.openNotes(t, "laptop").end()
	server.awaitInUse(notesDB)
	program.insert("server")
	program.end()
	c.mustHaveNotes(t, "laptop", "server")
}

// TestIdleDatabaseYields leaves sqlite3 open on a desktop, whose commit has been synced, while work goes on at a
// laptop.
func TestIdleDatabaseYields(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for name, play := range map[string]func(t *testing.T, program *dialogue, desktop, laptop *daemon){
		"live": func(t *testing.T, program *dialogue, desktop, laptop *daemon) {
			laptop.openNotes(t, "noon").end()
			desktop.awaitInUse(notesDB)
			program.end()
		},
		"apart": func(t *testing.T, program *dialogue, desktop, laptop *daemon) {
			laptop.stop()
			laptop.openNotes(t, "noon").end()
			program.end()
			laptop.start()
		},
		"reboot": func(t *testing.T, program *dialogue, desktop, laptop *daemon) {
			desktop.stop()
			laptop.openNotes(t, "noon").end()
			program.end()
			desktop.start()
		},
		"the laptop only reads": func(t *testing.T, program *dialogue, desktop, laptop *daemon) {
			reader := laptop.openNotes(t)
			program.insert("noon")
			program.end()
			laptop.awaitInUse(notesDB)
			reader.end()
		},
	} {
		for first := range 2 {
			t.Run(fmt.Sprint(name, ", ", first), func(t *testing.T) {
				t.Parallel()
				c, nodes := newNotes(t)
				program := nodes[first].openNotes(t, "morning")
				c.settled()
				play(t, program, nodes[first], nodes[1-first])
				c.mustHaveNotes(t, "morning+noon")
			})
		}
	}
}

// TestIdleDatabaseYieldsInPasses has two machines that run no daemon, and meet only through a disk.
func TestIdleDatabaseYieldsInPasses(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	needsPrograms(t, "sqlite3")
	c := newCluster(t)
	desktop, laptop := c.add("desktop"), c.add("laptop")
	passes := func(machines ...*daemon) {
		for _, d := range machines {
			// A pass executes itself for the disk, so the test binary's file must have the program's name.
			pass := exec.Command("resonate", "sync", d.dir, "-port", "0", "-peer", filepath.Join(c.root, "disk"), "-yes")
			pass.Env = d.environment()
			if out, err := pass.CombinedOutput(); err != nil {
				t.Fatalf("sync %s: %v\n%s", d.name, err, out)
			}
		}
	}
	desktop.createNotes(t)
	passes(desktop, laptop)
	program := desktop.openNotes(t, "morning")
	passes(desktop, laptop)
	laptop.openNotes(t, "noon").end()
	program.end()
	passes(desktop, laptop, desktop)
	for _, d := range c.daemons {
		if got := d.notes(t); !slices.Equal(got, []string{"morning+noon"}) {
			t.Errorf("the %s has the rows %q, want one database with both", d.name, got)
		}
	}
}

// TestCommitsOnBothSidesAreKept is TestIdleDatabaseYields with a program that is not idle.
func TestCommitsOnBothSidesAreKept(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for _, apart := range []bool{false, true} {
		t.Run(fmt.Sprint("apart=", apart), func(t *testing.T) {
			t.Parallel()
			c, nodes := newNotes(t)
			desktop, laptop := nodes[0], nodes[1]
			program := desktop.openNotes(t, "morning")
			if c.settled(); apart {
				laptop.stop()
			}
			if laptop.openNotes(t, "noon").end(); !apart {
				desktop.awaitInUse(notesDB)
			}
			program.insert("evening")
			if program.end(); apart {
				laptop.start()
			}
			c.mustHaveNotes(t, "morning+evening", "morning+noon")
		})
	}
}

// TestOpenDatabaseIsPassedOn has two machines that are never on together, and a reader on the server between them.
func TestOpenDatabaseIsPassedOn(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, nodes := newNotes(t)
	server, desktop, laptop := nodes[0], nodes[1], nodes[2]
	laptop.stop()
	reader := server.openNotes(t)
	desktop.openNotes(t, "book").end()
	server.awaitInUse(notesDB)
	desktop.stop()
	laptop.start()
	c.until(time.Minute, func() error {
		if got := laptop.notes(t); !slices.Equal(got, []string{"book"}) {
			return fmt.Errorf("the laptop has the rows %q, want the book", got)
		}
		return nil
	})
	reader.end()
	desktop.start()
	c.mustHaveNotes(t, "book")
}
