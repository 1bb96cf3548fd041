package web_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"resonate/control"
	"resonate/internal/level"
)

// within bounds everything that is waited for. Only what never comes takes as long.
const within = 3 * time.Minute

// TestJourneys goes the ways of a user in Chromium, on the page of a machine that shares a folder with another one: two
// daemons, and a third one that is invited.
func TestJourneys(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("starts a browser")
	}
	chromium := need(t, "chromium")
	m := newMachines(t)
	desktop := m.start("desktop", "-hold", "10/50%")
	laptop := m.start("laptop", "-peer", desktop.listens)

	desktop.write("report.txt", "Figures of March\n\nfirst week: 17\nsecond week: 9\nthird week: 12\nfourth week: 8\n\nAll in all a good month.\n")
	desktop.write("notes.txt", "buy milk\n")
	for i := range 30 {
		desktop.write(fmt.Sprintf("photos/%02d.jpg", i), fmt.Sprint("picture ", i))
	}
	for _, name := range []string{"report.txt", "notes.txt", "photos/29.jpg"} {
		laptop.until(name+" is there", func() error { return laptop.has(name, desktop.read(name)) })
	}
	// All that the journeys are about has happened before the page is open.
	conflict(m, desktop, laptop)
	laptop.remove("notes.txt")
	desktop.until("notes.txt is deleted", func() error { return desktop.has("notes.txt", "") })
	laptop.write("<img src=x>.txt", "names are text\n")
	desktop.until("the last change is there", func() error { return desktop.has("<img src=x>.txt", "names are text\n") })
	lock := control.LockRequest{Resource: control.Resource{Path: "plan.txt"}, TTL: time.Hour, Owner: "ann", Why: "release 1.2"}
	laptop.until("plan.txt is locked", func() error {
		_, err := laptop.Lock(m.ctx, lock)
		return err
	})
	desktop.move("photos", "../photos") // all at once: a burst
	desktop.until("the burst is held", func() error {
		st, err := desktop.Status(m.ctx)
		if err == nil && len(st.Held) == 0 {
			err = errors.New("nothing is held")
		}
		return err
	})

	p := openPage(m, chromium)
	p.sees("#trouble", "report.txt was changed on two machines at once")
	p.sees("#trouble", "photos")
	p.sees("#changes", "<img src=x>.txt")
	p.sees("#locks", "plan.txt is held by ann on")
	p.sees("#history", "notes.txt")
	p.pictures()

	t.Log("a burst is reverted") // first: what follows one closely is held with it
	p.press("#trouble button", "Undo it")
	for i := range 30 {
		desktop.until("the photos are back", func() error { return desktop.has(fmt.Sprintf("photos/%02d.jpg", i), fmt.Sprint("picture ", i)) })
	}

	t.Log("a conflict is merged")
	p.press("#trouble button", "Compare and merge")
	p.press("#trouble .side", "first week: 71")
	p.press("#trouble .side", "fourth week: 11") // taken already where it is known that one side alone has changed it
	p.press("#trouble .side", "a very good month")
	p.press("#trouble button", "Save the merged file")
	merged := "Figures of March\n\nfirst week: 71\nsecond week: 9\nthird week: 12\nfourth week: 11\n\nAll in all a very good month.\n"
	for _, it := range []*machine{desktop, laptop} {
		it.until("report.txt is merged", func() error { return errors.Join(it.has("report.txt", merged), it.hasNoCopies()) })
	}

	t.Log("a file is restored")
	p.press("#history button", "Restore notes.txt")
	for _, it := range []*machine{desktop, laptop} {
		it.until("notes.txt is back", func() error { return it.has("notes.txt", "buy milk\n") })
	}

	t.Log("a lock is ended")
	p.press("#locks button", "End the lock of plan.txt")
	p.press("#locks button", "Yes")
	p.sees("#locks", "Nothing is locked")

	t.Log("a machine is invited")
	p.press("#members button", "Invite a machine")
	p.sees("#members .code", "resonate join ")
	words := strings.Fields(p.text("#members .code"))
	phone := m.machine("phone")
	phone.config = filepath.Join(m.root, "config-phone") // of another user, who is trusted by nobody
	phone.run("join", words[2], words[3], "-dir", phone.dir, "-port", "0", "-listen", "127.0.0.1", "-yes")
	phone.until("it has joined", func() error { return phone.has("report.txt", merged) })
	p.sees("#members", ":phone")
	p.sees("#trouble", "Nothing needs your attention")

	t.Log("a pause is no alarm")
	p.press("#folders button", "Pause")
	p.sees("#folders", "Paused since")
	p.sees("#trouble", "Nothing needs your attention")
	p.press("#folders button", "Resume")
	p.sees("#folders", "connected")

	t.Log("a stopped folder is shown")
	desktop.run("stop", "-dir", desktop.dir)
	p.sees("#trouble", desktop.dir+" is not syncing")
	p.sees("#folders", "stopped")
}

// conflict has both machines change the same line while they do not hear of each other.
func conflict(m *machines, a, b *machine) {
	for _, it := range []*machine{a, b} {
		if _, err := it.Pause(m.ctx, 0); err != nil {
			m.t.Fatal(err)
		}
	}
	was := a.read("report.txt")
	a.write("report.txt", strings.NewReplacer("17", "71", "good", "very good").Replace(was))
	b.write("report.txt", strings.NewReplacer("17", "18", ": 8", ": 11").Replace(was))
	for _, it := range []*machine{a, b} {
		if _, err := it.Resume(m.ctx); err != nil {
			m.t.Fatal(err)
		}
	}
	for _, it := range []*machine{a, b} {
		it.until("the conflict is known", func() error {
			n, err := it.CountConflicts(m.ctx)
			if err == nil && n != 1 {
				err = fmt.Errorf("%d conflicts", n)
			}
			return err
		})
	}
}

// need returns where a program is. Where there is none, it skips the test, but for CI, which is to have it.
func need(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil && os.Getenv("RESONATE_CI") == "1" {
		t.Fatal(err)
	}
	if err != nil {
		t.Skip(err)
	}
	return path
}

// machines share a program, and a place for what belongs to their users.
type machines struct {
	t       *testing.T
	ctx     context.Context
	root    string
	program string
}

func newMachines(t *testing.T) *machines {
	t.Helper()
	root := os.Getenv("RESONATE_PICTURES_HOME") // so that pictures have names as users have
	if root == "" {
		var err error
		if root, err = os.MkdirTemp("", "web"); err != nil { // t's own is too long for a socket
			t.Fatal(err)
		}
	} else if err := os.Mkdir(root, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	m := &machines{t: t, ctx: t.Context(), root: root, program: filepath.Join(root, "bin", "resonate")}
	if out, err := exec.Command("go", "build", "-o", m.program, "../cmd/resonate").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return m
}

// A machine is a folder with its daemon.
type machine struct {
	*control.Client
	m       *machines
	dir     string
	config  string
	runtime string // where the daemon's socket is: the page shows what is in that of the desktop
	listens string
}

func (m *machines) machine(name string) *machine {
	m.t.Helper()
	it := &machine{m: m, dir: filepath.Join(m.root, name), config: filepath.Join(m.root, "config"), runtime: filepath.Join(m.root, "run-"+name)}
	if err := os.Mkdir(it.dir, 0o700); err != nil {
		m.t.Fatal(err)
	}
	return it
}

// start has a daemon keep a new folder, and waits until it answers.
func (m *machines) start(name string, args ...string) *machine {
	m.t.Helper()
	it := m.machine(name)
	it.run(append([]string{"-dir", it.dir, "-port", "0", "-listen", "127.0.0.1"}, args...)...)
	it.until("its daemon answers", func() error {
		socket, err := os.ReadFile(filepath.Join(it.dir, ".resonate", "control"))
		if err != nil {
			return err
		}
		if it.Client, err = control.Dial(m.ctx, strings.TrimSpace(string(socket))); err != nil {
			return err
		}
		st, err := it.Status(m.ctx)
		it.listens = st.Listen
		return err
	})
	m.t.Cleanup(it.Close)
	return it
}

// run starts the program, and ends it with the test.
func (it *machine) run(args ...string) {
	it.m.t.Helper()
	cmd := exec.Command(it.m.program, args...)
	cmd.Env = append(os.Environ(), "HOME="+it.m.root, "XDG_STATE_HOME="+it.m.root+"/state", "XDG_CONFIG_HOME="+it.config, "XDG_RUNTIME_DIR="+it.runtime, "DBUS_SESSION_BUS_ADDRESS=")
	log, err := os.Create(it.dir + ".log")
	if err != nil {
		it.m.t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		it.m.t.Fatal(err)
	}
	it.m.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // it ends by the signal
		if it.m.t.Failed() {
			it.m.t.Logf("%s:\n%s", it.dir, it.said())
		}
	})
}

// said is what the program has written.
func (it *machine) said() string {
	text, _ := os.ReadFile(it.dir + ".log") // nothing, before it is there
	return string(text)
}

// until waits for a condition: a function that returns nil.
func (it *machine) until(what string, condition func() error) {
	it.m.t.Helper()
	it.m.until(filepath.Base(it.dir)+": "+what, condition)
}

func (m *machines) until(what string, condition func() error) {
	m.t.Helper()
	for end := time.Now().Add(within); ; time.Sleep(20 * time.Millisecond) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			m.t.Fatalf("%s: not after %v: %v", what, within, err)
		}
	}
}

func (it *machine) write(name, text string) {
	it.m.t.Helper()
	path := filepath.Join(it.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		it.m.t.Fatal(err)
	}
}

func (it *machine) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(it.dir, name)) // what is not there has no text
	return string(text)
}

func (it *machine) has(name, want string) error {
	if got := it.read(name); got != want {
		return fmt.Errorf("%s is %q, want %q", name, got, want)
	}
	return nil
}

func (it *machine) hasNoCopies() error {
	if copies, err := filepath.Glob(filepath.Join(it.dir, "*.conflict-*")); err != nil || len(copies) > 0 {
		return fmt.Errorf("there are copies: %q, %v", copies, err)
	}
	return nil
}

func (it *machine) remove(name string) {
	it.m.t.Helper()
	if err := os.Remove(filepath.Join(it.dir, name)); err != nil {
		it.m.t.Fatal(err)
	}
}

func (it *machine) move(from, to string) {
	it.m.t.Helper()
	if err := os.Rename(filepath.Join(it.dir, from), filepath.Join(it.dir, to)); err != nil {
		it.m.t.Fatal(err)
	}
}

// A page is what resonate web shows of the desktop, in a browser.
type page struct {
	m   *machines
	ctx context.Context
}

func openPage(m *machines, chromium string) *page {
	m.t.Helper()
	shown := &machine{m: m, dir: filepath.Join(m.root, "web"), config: filepath.Join(m.root, "config"), runtime: filepath.Join(m.root, "run-desktop")}
	shown.run("web")
	var address string
	m.until("the link", func() error {
		text := shown.said()
		if _, address, _ = strings.Cut(text, "http://"); !strings.HasSuffix(address, "\n\n") {
			return fmt.Errorf("it says %q", text)
		}
		return nil
	})
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(chromium), chromedp.WindowSize(1000, 900),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true), chromedp.Flag("lang", "en-GB"))
	if os.Geteuid() == 0 { // else it does not start
		options = append(options, chromedp.NoSandbox)
	}
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	m.t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	m.t.Cleanup(cancel)
	p := &page{m, ctx}
	if err := chromedp.Do(ctx, chromedp.Navigate("http://"+strings.TrimSpace(address))); err != nil {
		m.t.Fatal(err)
	}
	return p
}

// evaluate returns what an expression is on the page.
func evaluate[T any](p *page, expression string) T {
	p.m.t.Helper()
	v, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		p.m.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

func (p *page) text(selector string) string {
	p.m.t.Helper()
	return evaluate[string](p, fmt.Sprintf(`document.querySelector(%q)?.innerText ?? ""`, selector))
}

// sees waits until a part of the page has a text.
func (p *page) sees(selector, text string) {
	p.m.t.Helper()
	p.m.until("the page shows "+text, func() error {
		if got := p.text(selector); !strings.Contains(got, text) {
			return fmt.Errorf("%s is %q", selector, got)
		}
		return nil
	})
}

// press presses the button with a text, or label, or the one in an element with that text, as soon as there is one. It
// is found and pressed in one step, because a live page moves.
func (p *page) press(selector, text string) {
	p.m.t.Helper()
	p.m.until("there is a button "+text, func() error {
		if !evaluate[bool](p, fmt.Sprintf(`(() => {
			const it = [...document.querySelectorAll(%q)].find(e => (e.ariaLabel ?? "").includes(%[2]q) || e.textContent.includes(%[2]q))
			const button = it?.matches("button") ? it : it?.querySelector("button")
			if (!button || button.disabled) return false
			button.focus()
			button.click()
			return true
		})()`, selector, text)) {
			return fmt.Errorf("the page is %q", p.text("main"))
		}
		return nil
	})
}

// pictures leaves pictures of the page in $RESONATE_PICTURES, if that is set.
func (p *page) pictures() {
	p.m.t.Helper()
	folder := os.Getenv("RESONATE_PICTURES")
	if folder == "" {
		return
	}
	for _, scheme := range []string{"light", "dark"} {
		_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
		})
		if err != nil {
			p.m.t.Fatal(err)
		}
		png, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, "web-"+scheme+".png"), png, 0o644)
		}
		if err != nil {
			p.m.t.Fatal(err)
		}
	}
}
