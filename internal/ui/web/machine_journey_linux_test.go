//go:build browser

package web_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

var tenFolders = []string{"Documents", "Bank", "Photos", "Books", "Bücher 2026", "code", "Keys", "Music", "Notes", "Scans"}

// A household is a desktop with many folders, and the laptops that get them.
type household struct {
	t       *testing.T
	program string
	root    string
	folders []string

	desktop, laptop *machine // the latest laptop
	here, there     *page    // of the desktop, and of that laptop
}

// TestMachines replaces a laptop that has three folders, in Chromium alone.
func TestMachines(t *testing.T) {
	level.E2E(t)
	if need(t, "chromium"); isolated(t) {
		replaceLaptop(t, tenFolders[:3])
	}
}

// TestTenFolders does the same with ten, or as many as $RESONATE_FOLDERS says. Then it waits for a machine's locks to
// expire.
func TestTenFolders(t *testing.T) {
	level.Soak(t)
	if need(t, "chromium"); !isolated(t) {
		return
	}
	folders := slices.Clone(tenFolders)
	for n, _ := strconv.Atoi(os.Getenv("RESONATE_FOLDERS")); len(folders) < n; {
		folders = append(folders, fmt.Sprint("Project ", len(folders)-9))
	}
	replaceLaptop(t, folders).takeOver()
}

func replaceLaptop(t *testing.T, folders []string) *household {
	h := &household{t: t, program: build(t), root: homes(t), folders: folders}
	h.desktop = startMachine(t, h.program, "desktop", h.root+"/ann")
	h.here = openPage(t, h.desktop.link, false)
	h.addFolders()
	h.pair("old")
	old := h.laptop
	h.rename()
	h.pair("new")
	h.remove(old)
	h.move()
	h.selectDirectories()
	h.configure()
	return h
}

func (h *household) addFolders() {
	h.t.Log("add the folders, the first with the chooser")
	p := h.here
	for i, name := range h.folders {
		h.desktop.write(name+"/2025/list.txt", name)
		p.press("Add a folder")
		if i == 0 {
			p.press("Browse", name)
			p.sees(".chooser", "2025")
			p.look("chooser")
		} else {
			p.enter("Directory", "~/"+name)
		}
		p.press("Add the folder")
		p.lacks("dialog")
	}
	p.sees("header", "desktop")
	until(h.t, "the title counts no problem", func() error {
		if title := evaluate[string](p, "document.title"); title != "desktop – resonate" {
			return fmt.Errorf("it is %q", title)
		}
		return nil
	})
}

// pair starts a laptop, and gives it all folders.
func (h *household) pair(home string) {
	h.t.Log("pair a laptop once, and give it all folders")
	m := startMachine(h.t, h.program, "laptop", h.root+"/"+home)
	here, there := h.here, openPage(h.t, m.link, false)
	here.press("resonate", "Share Documents", "Create an invitation")
	here.sees("dialog", "The code works once")
	there.press("Join a folder")
	there.enter("Address", "127.0.0.1:1,"+here.text("#address")) // as with a public address, one is out of reach
	there.enter("Code", here.text("#code"))
	there.enter("Directory", "~/Documents")
	there.press("Join the folder")
	here.sees("dialog", "has joined")
	here.look("joined")
	here.press("Offer all folders", "Offer the folders")
	there.sees("#offers", fmt.Sprintf("desktop offers %d folders", len(h.folders)-1))
	there.look("offers")
	there.press("Accept all", "More options")
	there.replace("Keep old versions for", "90")
	there.look("accept-all")
	there.press("Accept the folders")
	for _, name := range h.folders {
		m.has(name+"/2025/list.txt", name)
	}
	m.configured("Photos", `history-age = "90d"`)
	h.laptop, h.there = m, there
}

func (h *household) rename() {
	h.t.Log("rename a machine")
	h.here.press("resonate", "laptop", "Rename")
	h.here.replace("Name", "old-laptop")
	h.here.press("Save the name")
	h.here.sees("h1", "old-laptop")
}

func (h *household) remove(old *machine) {
	h.t.Log("remove a machine from all folders, of which one is stopped")
	p := h.here
	p.press("resonate")
	p.sees("h1", "Everything is in sync")
	p.look("folders")
	h.desktop.stop("Bank")
	p.sees("#problems", "1 folder is stopped")
	p.press("old-laptop")
	p.sees("#shared", "Not running on this machine")
	p.look("machine")
	p.press("Remove…")
	p.sees("dialog", fmt.Sprintf("these %d folders", len(h.folders)))
	p.look("removal")
	p.press("Remove the machine")
	p.sees("dialog", "Removed old-laptop")
	p.look("removed")
	p.press("Close", "Start Bank")
	for _, name := range h.folders {
		h.desktop.write(name+"/secret.txt", "new")
	}
	for _, name := range h.folders {
		h.laptop.has(name+"/secret.txt", "new")
	}
	p.sees("h1", "Everything is in sync")
	p.sees("#machines-title", "Machines 2")
	for _, name := range h.folders {
		if old.read(name+"/secret.txt") != "" {
			h.t.Errorf("the removed machine still gets %s", name)
		}
	}
	old.stopDaemons()
}

func (h *household) move() {
	laptop, there := h.laptop, h.there
	h.t.Log("both machines get a new address while all is paused")
	there.press("resonate", "Pause all")
	there.sees("h1", fmt.Sprintf("%d folders are paused", len(h.folders)))
	h.here.press("Pause all")
	h.here.sees("h1", "folders are paused")
	must(h.t, exec.Command("sh", "-c", "ip address del 192.0.2.7/24 dev lo && ip address add 198.51.100.7/24 dev lo").Run())
	for _, name := range h.folders {
		h.desktop.write(name+"/moved.txt", "here")
	}
	h.here.press("Resume all")
	there.press("Resume all")
	there.sees("h1", "Not connected to desktop")
	st, err := h.desktop.daemon("Photos").Status(h.t.Context())
	must(h.t, err)
	_, port, err := net.SplitHostPort(st.Listen)
	must(h.t, err)
	there.press("desktop", "Set the address")
	there.enter("Address", "198.51.100.7:"+port)
	there.look("address")
	there.press("Save the address")
	there.sees("#addresses", "198.51.100.7")
	for _, name := range h.folders {
		laptop.has(name+"/moved.txt", "here")
	}
}

func (h *household) selectDirectories() {
	laptop, there := h.laptop, h.there
	h.t.Log("free a directory on the laptop, and get it again")
	h.desktop.write("Photos/2026/May/beach.jpg", "picture")
	laptop.has("Photos/2026/May/beach.jpg", "picture")
	there.press("resonate", "Photos", "Settings", "Directories", "Directories in 2026", "May", "Free the space")
	laptop.has("Photos/2026/May/beach.jpg", "")
	there.sees(".tree li:has(:indeterminate)", "All directories")
	there.look("directories")
	there.press("May")
	laptop.has("Photos/2026/May/beach.jpg", "picture")
}

func (h *household) configure() {
	h.t.Log("name this machine, and limit all its folders")
	laptop, there := h.laptop, h.there
	there.press("Machine settings")
	there.replace("Name", "travel")
	there.enter("Upload limit", "2")
	there.press("Save the settings")
	there.sees("header", "travel")
	there.look("this-machine")
	laptop.configured("machine/settings", `max-send = "2MiB"`)
	there.press("Reach this machine from the internet", "Save the settings")
	laptop.configured("machine/settings", `public = "auto"`)
	there.sees("#public", "no IPv4 router") // the test's network has none
	there.press("Reach this machine from the internet", "Save the settings")
	there.sees("#public", "This asks the router")
	laptop.run("config", "set", "-machine", "public=home.example.net:7373")
	there.sees("#public", "The public address is home.example.net:7373")
	there.press("Help")
	there.look("help")
}

func (h *household) takeOver() {
	h.t.Log("the machine with the vote is lost")
	lost, p := h.desktop, h.there
	q, err := lost.daemon("Documents").Quorum(h.t.Context())
	must(h.t, err)
	if !slices.ContainsFunc(q.Voters, func(v control.Voter) bool { return v.Self }) {
		lost, p = h.laptop, h.here
	}
	st, err := lost.daemon("Documents").Status(h.t.Context())
	must(h.t, err)
	must(h.t, syscall.Kill(st.PID, syscall.SIGKILL))
	p.press("resonate", "Documents", "Activity", "Take over")
	p.sees("dialog", "Documents: not connected to")
	p.look("take-over")
	p.press("They are lost")
	p.sees("#notice", "Locks are available again in 1 folder")
	p.lacks("#tab .note")
}
