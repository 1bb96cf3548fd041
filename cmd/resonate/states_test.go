//go:build unix

package main

import (
	"crypto/rand"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/internal/ui/locate"
)

// A household is a desktop and a laptop that share the folder docs.
type household struct {
	t               *testing.T
	desktop, laptop *pageUser
	dir             string // where the laptop's user takes docs to be
}

func newHousehold(t *testing.T) *household {
	h := &household{t: t, desktop: installed(t, "desktop"), laptop: installed(t, "laptop"), dir: "docs"}
	h.desktop.write("docs/letter", "text")
	h.desktop.write("docs/old/bill", "text")
	h.desktop.types("start docs")
	h.join()
	h.laptop.types("wait -dir docs")
	return h
}

func installed(t *testing.T, name string) *pageUser {
	u := &pageUser{t: t, home: scratch(t)}
	u.install(name)
	t.Cleanup(func() { stopFolders(u.home) })
	return u
}

func (u *pageUser) install(name string) {
	u.write(".config/resonate/machine/settings.toml", "port = 0\nweb = 0\nlisten = '127.0.0.1'\nname = '"+name+"'\n")
}

// types runs resonate with the words of a line, and returns its output.
func (u *pageUser) types(line string) string {
	u.t.Helper()
	out, err := u.command(strings.Fields(line)...).CombinedOutput()
	if err != nil {
		u.t.Fatalf("resonate %s: %v\n%s", line, err, out)
	}
	return string(out)
}

func (u *pageUser) shell(script string) {
	u.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = u.home
	if out, err := cmd.CombinedOutput(); err != nil {
		u.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// joinLine invites to a folder, and returns how another machine joins with dir.
func (u *pageUser) joinLine(name, dir string) string {
	address, code := u.invite(name)
	return fmt.Sprintf("join %s %s -dir %s -yes -no-daemon", address, code, dir)
}

// whileStopped stops the laptop's folder, and runs a script.
func (h *household) whileStopped(script string) {
	h.laptop.types("stop docs")
	h.laptop.shell(script)
}

// reinstall leaves the laptop only its folder.
func (h *household) reinstall() {
	h.laptop.types("stop -all")
	h.laptop.shell("rm -r .local .config docs/old")
	h.laptop.install("laptop")
}

// offer pairs the machines in another folder, and offers docs.
func (h *household) offer() {
	h.desktop.write("base/file", "text")
	h.desktop.types("start base")
	h.laptop.types(h.desktop.joinLine("base", "base"))
	h.laptop.types("start base")
	h.laptop.types("wait -dir base")
	h.desktop.types("offer -dir docs " + h.laptop.status("base").NodeID)
}

var folderStates = map[string]func(*household){
	"running": func(*household) {},
	"paused":  func(h *household) { h.laptop.types("pause docs") },
	"stopped": func(h *household) { h.laptop.types("stop docs") },
	"removed": func(h *household) {
		h.laptop.types("remove docs")
		h.laptop.shell("rm -r docs/old")
	},
	"uninstalled": func(h *household) {
		h.laptop.types("service uninstall -dir docs")
		h.laptop.shell("rm -r docs/old")
	},
	"moved": func(h *household) { // as to another disk, and incompletely
		h.whileStopped("mkdir disk; cp -pR docs disk; rm -r docs disk/docs/old")
		h.dir = "disk/docs"
	},
	"disk missing":  func(h *household) { h.whileStopped("mkdir -p far/away; mv docs far/away") },
	"disk replaced": func(h *household) { h.whileStopped("rm -r docs; mkdir docs") },
	"state lost":    (*household).reinstall,
	"removed by a peer": func(h *household) {
		h.desktop.types("peers forget -dir docs " + h.laptop.status("docs").NodeID)
		h.laptop.says("was forgotten", "status", "docs")
		h.laptop.shell("rm -r docs/old")
	},
}

// folderCommands run a command, and check what it promises.
var folderCommands = map[string]func(*household){
	"start": func(h *household) {
		if h.try("start " + h.dir); locate.IsShared(h.laptop.path(h.dir)) { // otherwise it is a new folder
			h.syncs()
		}
	},
	"join": func(h *household) {
		h.join()
		h.syncs()
	},
	"offers accept": func(h *household) {
		h.offer()
		h.try("offers accept docs -yes -dir " + h.dir)
		h.syncs()
	},
	"start -all":        func(h *household) { h.try("start -all") },
	"pause":             func(h *household) { h.try("pause -dir " + h.dir) },
	"resume":            func(h *household) { h.try("resume -dir " + h.dir) },
	"stop":              func(h *household) { h.try("stop -dir " + h.dir) },
	"remove":            func(h *household) { h.ends("remove") },
	"leave":             func(h *household) { h.ends("leave") },
	"service uninstall": func(h *household) { h.ends("service uninstall") },
	"forget-folder":     func(h *household) { h.ends("forget-folder") },
}

// TestStatesAndCommands runs each command that starts, joins or ends a folder in each state of that folder.
func TestStatesAndCommands(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for state, enter := range folderStates {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			for command, run := range folderCommands {
				t.Run(command, func(t *testing.T) {
					h := newHousehold(t)
					enter(h)
					run(h)
					if st := locate.Daemon(t.Context(), h.laptop.path(h.dir)); st != nil && hasPeer(st) {
						h.exchange() // a deletion would have arrived by then
					}
					h.desktop.shell("test -f docs/letter; test -f docs/old/bill")
				})
			}
		})
	}
}

// hasPeer reports whether a daemon syncs, or will once it has connected.
func hasPeer(st *control.Status) bool {
	refused := slices.ContainsFunc(st.Peers, func(p control.Peer) bool { return strings.Contains(p.Error, "was forgotten") })
	return len(st.Peers) > 0 && st.Paused == nil && st.State != "forgotten" && !refused
}

var advisedCommand = regexp.MustCompile(`(?m): resonate (.*)$`)

// try runs a command on the laptop, and reports whether it has worked. If it fails or warns, it must print one command
// that does work.
func (h *household) try(line string) bool {
	h.t.Helper()
	var stderr strings.Builder
	cmd := h.laptop.command(strings.Fields(line)...)
	cmd.Stderr = &stderr
	err := cmd.Run()
	h.t.Logf("resonate %s: %v\n%s", line, err, &stderr)
	switch advice := advisedCommand.FindAllStringSubmatch(stderr.String(), -1); {
	case err == nil && len(advice) == 0:
	case len(advice) != 1 || strings.Contains(stderr.String(), "-fresh"):
		h.t.Fatal("want one command as advice, and no -fresh")
	case advice[0][1] == "invite":
		h.join()
	default:
		h.laptop.types(advice[0][1])
	}
	return err == nil
}

func (h *household) join() {
	h.t.Helper()
	h.laptop.types(h.desktop.joinLine("docs", h.dir))
	h.try("start " + h.dir)
}

// ends runs a command that ends the folder for good. If that works, start -all must not undo it.
func (h *household) ends(command string) {
	h.t.Helper()
	if !h.try(command + " -dir " + h.dir) {
		return
	}
	out, _ := h.laptop.command("start", "-all").CombinedOutput() // the old path of a moved folder is missing
	if locate.HasDaemon(h.t.Context(), h.laptop.path(h.dir)) && !strings.Contains(string(out), "no longer shared") {
		h.t.Errorf("start -all: got %q, want the folder to stay ended", out)
	}
}

// exchange sends a new file in each direction.
func (h *household) exchange() {
	h.t.Helper()
	name := "/" + rand.Text()
	h.desktop.write("docs"+name, "text")
	h.laptop.gets(h.dir+name, "text")
	h.laptop.write(h.dir+name+"-reply", "text")
	h.desktop.gets("docs"+name+"-reply", "text")
}

// syncs checks that the folder has the two machines as its only members, and has locks.
func (h *household) syncs() {
	h.t.Helper()
	h.laptop.gets(h.dir+"/letter", "text")
	h.desktop.says("locks are available", "cluster", "-dir", "docs")
	h.desktop.until(func() error {
		if peers := h.desktop.status("docs").Peers; len(peers) != 1 || peers[0].State != "connected" {
			return fmt.Errorf("the desktop has the peers %+v, want only the laptop", peers)
		}
		return nil
	})
}

// TestSecondMonth has the longer stories.
func TestSecondMonth(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for name, story := range map[string]func(*household){
		"the original turns up": func(h *household) {
			node := h.laptop.status("docs").NodeID
			h.whileStopped("cp -pR docs new; mv docs unplugged")
			h.dir = "new"
			h.laptop.types("start new")
			h.laptop.shell("mv unplugged docs; cp -pR docs copy")
			h.laptop.types("remove copy")
			h.laptop.says("no longer shared", "start", "docs")
			if h.laptop.status("new").NodeID != node || h.laptop.status("docs").NodeID == node {
				h.t.Error("want the node to stay with the moved folder alone")
			}
			h.syncs()
		},
		"the only voter is reinstalled": func(h *household) {
			h.laptop.says("locks are available", "cluster", "-dir", "docs")
			h.desktop.types("pause docs") // hands the vote over, and cannot get it back
			h.reinstall()
			h.desktop.types("resume docs")
			h.offer()
			h.laptop.types("offers accept -all -yes -dir .")
			h.syncs()
		},
		"removed while it was away": func(h *household) {
			node := h.laptop.status("docs").NodeID
			h.laptop.types("stop docs")
			h.desktop.types("peers forget -dir docs " + node)
			h.laptop.says("no longer shared", "start", "docs")
			h.join()
			h.syncs()
		},
		"uninstalled by an earlier release": func(h *household) {
			h.laptop.types("service uninstall -dir docs")
			h.laptop.shell("rm -r docs/old .local/state/resonate/*/removed")
			h.laptop.types("start -all")
			h.exchange()
			h.laptop.says("old", "held", "-dir", "docs")
			h.desktop.shell("test -f docs/old/bill")
		},
		"deleted while merely stopped": func(h *household) {
			h.laptop.types("stop -all")
			h.laptop.shell("rm docs/old/bill")
			h.laptop.types("start -all")
			h.exchange()
			h.laptop.types("wait -dir docs")
			h.desktop.shell("test ! -e docs/old/bill")
		},
		"joined again with another directory": func(h *household) {
			h.whileStopped("rm -r docs")
			out := h.laptop.types(h.desktop.joinLine("docs", "new")) + h.laptop.types("remove docs")
			if regexp.MustCompile("not paired|msg=stopped|peers forget").MatchString(out) {
				h.t.Errorf("got %q, want no needless advice", out)
			}
		},
		"started after its removal": func(h *household) {
			h.laptop.types("remove docs")
			h.laptop.says("join again", "start", "docs")
		},
		"reinstalled without its folder": func(h *household) {
			h.reinstall()
			h.desktop.says("0 of 1", "machines")
			h.laptop.says("resonate machines remove", strings.Fields(h.desktop.joinLine("docs", "new"))...)
			h.laptop.types("start new")
			h.desktop.says("resonate machines remove laptop", "machines")
			h.desktop.says("resonate machines remove laptop", "offer", "laptop", "-all")
			h.desktop.says("rename laptop-2 laptop", "machines", "remove", "laptop", "-yes")
		},
		"a failed join changes nothing": func(h *household) {
			line := h.desktop.joinLine("docs", "docs")
			h.desktop.types("invite -cancel docs")
			h.laptop.types("ignore private -dir docs")
			h.laptop.types("config set history-age=99d -dir docs")
			h.laptop.types("service uninstall -dir docs")
			h.laptop.says("no invitation", strings.Fields(line)...)
			h.laptop.says("no folder to start", "start", "-all")
			h.laptop.says("no longer synced", "serve", "-stdio", "-dir", "docs")
			h.join()
			h.laptop.says("private", "ignore", "-dir", "docs")
			h.laptop.gets(".config/resonate/docs.toml", "99d")
		},
		"another shared folder is refused": func(h *household) {
			h.offer()
			h.laptop.says("resonate remove", strings.Fields(h.desktop.joinLine("base", "docs"))...)
			h.syncs()
		},
		"an invitation survives a restart, once": func(h *household) {
			line := h.desktop.joinLine("docs", "docs")
			for _, want := range []string{"joined", "no invitation"} {
				h.desktop.types("stop docs")
				h.desktop.types("start docs")
				installed(h.t, "guest").says(want, strings.Fields(line)...)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			story(newHousehold(t))
		})
	}
}

// TestLoginMeetsAStoppingNode has a login find the socket of a node that goes away without an answer.
func TestLoginMeetsAStoppingNode(t *testing.T) {
	t.Parallel()
	u := installed(t, "server")
	u.write("docs/file", "text")
	u.types("ignore private -dir docs")
	u.write("docs/"+folder.StateDir+"/control", u.path("sock")+"\n")
	ln, err := net.Listen("unix", u.path("sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() {
		defer ln.Close()
		if conn, err := ln.Accept(); err == nil {
			conn.Close()
		}
	}()
	if out, _ := u.command("serve", "-stdio", "-dir", "docs").CombinedOutput(); !strings.Contains(string(out), "resonate-stdio-1 ") {
		t.Errorf("got %q, want a greeting", out)
	}
}
